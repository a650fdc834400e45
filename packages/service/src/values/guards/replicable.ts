export function refusal(reason: string): TypeError {
  return new TypeError(`The value cannot be replicated: ${reason}`);
}

/** @throws TypeError if the serializer could not restore this property of an object or array */
export function assertReplicable(container: object, key: PropertyKey, property: PropertyDescriptor): void {
  const loss = key === "length" && Array.isArray(container) ? null : lossOf(container, key, property);
  if (loss !== null) throw refusal(`the property "${String(key)}" ${loss}`);
}

/** Returns true for an extensible plain object whose properties are all ordinary. Most objects are such. */
export function isOrdinaryObject(value: object): boolean {
  if (Object.getPrototypeOf(value) !== Object.prototype || !Object.isExtensible(value)) return false;
  for (const key of Object.getOwnPropertyNames(value)) {
    const { writable, enumerable, configurable } = Object.getOwnPropertyDescriptor(value, key)!;
    if (!(writable && enumerable && configurable)) return false;
  }
  return Object.getOwnPropertySymbols(value).length === 0;
}

function lossOf(container: object, key: PropertyKey, property: PropertyDescriptor): string | null {
  if (typeof key === "symbol") return "has a symbol as its key";
  if ("get" in property || "set" in property) return "has a getter or a setter";
  if (!property.enumerable) return "is not enumerable";
  const isOrdinary = property.writable && property.configurable;
  return isOrdinary || !Object.isExtensible(container) ? null : "is not writable or not configurable";
}
