/**
 * Makes `instanceof errorClass` also match the errors of other copies of the class. A process has several copies if,
 * for example, a linked or bundled service includes its own copy of a package.
 * @param name identifies the class, and must be the same in all copies. The class's own name is not used, because a
 *   bundler may change it.
 */
export function brandError(errorClass: { readonly prototype: Error }, name: string): void {
  const brand = Symbol.for(`corosync.${name}`);
  Object.defineProperty(errorClass.prototype, brand, { value: true });
  Object.defineProperty(errorClass, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      // A subclass inherits this method, but must not match every error of its base class.
      if (this !== errorClass) return Function.prototype[Symbol.hasInstance].call(this, value);
      return brand in Object(value);
    },
  });
}
