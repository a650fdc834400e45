/** The message shows only the type, because the value may be secret. @throws TypeError that names the argument */
export function checkBytes(name: string, value: unknown): void {
  if (Object.prototype.toString.call(value) !== "[object Uint8Array]")
    throw new TypeError(`${name} must be a Uint8Array, but is of type ${typeof value}`);
}
