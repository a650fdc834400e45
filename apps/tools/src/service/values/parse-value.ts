import { LEAF_TYPES, TAG } from "./leaves.ts";

/** The deepest nesting that is read. The reader recurses, as does `JSON.parse` with a reviver. */
export const DEPTH_MAX = 1000;

const CONTAINER_TYPES = ["Map", "Set", "Object", "Array"];

type JsonObject = Readonly<Record<string, unknown>>;

/**
 * Reads the JSON form of a value, which write-value.ts writes.
 * @throws SyntaxError if the text is not JSON; Error with a sentence for the user if the JSON is not a valid value
 */
export function parseValue(text: string): unknown {
  const shared = new Map<unknown, object>();

  /** @param id the id under which later values may refer to this container, and so may the container's own items */
  const read = (json: unknown, depth: number, id?: unknown): unknown => {
    if (typeof json !== "object" || json === null) return json;
    if (depth > DEPTH_MAX) throw tooDeep();
    const item = (child: unknown) => read(child, depth + 1);
    const register = <Container extends object>(container: Container) => {
      if (id !== undefined) shared.set(id, container);
      return container;
    };
    if (Array.isArray(json)) {
      const array = register<unknown[]>([]);
      for (const element of json) array.push(item(element));
      return array;
    }
    if (!Object.hasOwn(json, TAG)) return fill(register({}), json as JsonObject, item);

    const { [TAG]: type, value, id: ownId, ...others } = json as JsonObject;
    const need = (isValid: boolean, form: string) => {
      if (!isValid) throw new TypeError(`An object with "${TAG}": "${type}" needs ${form}.`);
    };
    const hasId = type === "Shared" || type === "Ref";
    const isKnown = hasId || type === "undefined" || CONTAINER_TYPES.includes(type as string);
    if (!isKnown && !LEAF_TYPES.has(type as string)) throw unknownType(type);
    const [extra] = [...Object.keys(others), ...(ownId !== undefined && !hasId ? ["id"] : [])];
    need(extra === undefined, `no field "${extra}"`);
    switch (type) {
      case "undefined":
        return undefined;
      case "Shared":
        need(typeof ownId === "number" && !shared.has(ownId), 'a number as its "id" that no other has');
        return read(value, depth + 1, ownId);
      case "Ref":
        need(shared.has(ownId), 'the "id" of an earlier "Shared" object, array, map or set');
        return shared.get(ownId);
      case "Object":
      case "Array":
        need(Object(value) === value && !Array.isArray(value), 'an object as its "value"');
        return fill(register(type === "Array" ? [] : {}), value as JsonObject, item);
      case "Set": {
        need(Array.isArray(value), 'an array as its "value"');
        const set = register(new Set());
        for (const element of value as unknown[]) set.add(item(element));
        return set;
      }
      case "Map": {
        const isPair = (entry: unknown) => Array.isArray(entry) && entry.length === 2;
        need(Array.isArray(value) && value.every(isPair), 'an array of [key, value] pairs as its "value"');
        const map = register(new Map());
        for (const [key, entry] of value as unknown[][]) map.set(item(key), item(entry));
        return map;
      }
      default:
        need(typeof value === "string", 'a string as its "value"');
        return readLeaf(type as string, value as string);
    }
  };

  return read(parseJson(text), 1);
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text, (_key, value, { source = "" } = {}) => {
      if (typeof value === "number" && isChanged(value, source))
        throw new TypeError(
          `The number ${source} would become ${value}. Write it as a string, or as {"${TAG}":"BigInt","value":"${source}"}.`,
        );
      return value;
    });
  } catch (error) {
    throw error instanceof RangeError ? tooDeep() : error;
  }
}

/** Returns true for an integer that has no exact number, such as a 64-bit id. A fraction is rounded as usual. */
function isChanged(value: number, source: string): boolean {
  if (!Number.isFinite(value)) return true;
  return /^-?\d+$/.test(source) && String(value) !== source && BigInt(value) !== BigInt(source);
}

function fill(container: object, fields: JsonObject, item: (json: unknown) => unknown): object {
  for (const [key, json] of Object.entries(fields)) {
    const value = item(json);
    // An assignment to `__proto__` would change the prototype, and an array's length cannot be defined anew.
    if (Array.isArray(container) && key === "length") container.length = value as number;
    else
      Object.defineProperty(container, key, { value, writable: true, enumerable: true, configurable: true });
  }
  return container;
}

function readLeaf(type: string, text: string): unknown {
  try {
    return LEAF_TYPES.get(type)!.read(text);
  } catch (cause) {
    const reason = (cause as Error).message.replace(/\.$/, "");
    const example =
      type === "Date" ? " A date needs a time and a time zone, as in 2027-01-08T12:00:00Z." : "";
    throw new TypeError(`The "value" of a ${type} is invalid: ${reason}.${example}`, {
      cause,
    });
  }
}

function unknownType(type: unknown): TypeError {
  const types = ["undefined", ...CONTAINER_TYPES, ...LEAF_TYPES.keys(), "Shared", "Ref"].join(", ");
  return new TypeError(
    `"${TAG}" is ${JSON.stringify(type)}, but must be one of ${types}. To pass an object that has the key "${TAG}", write {"${TAG}":"Object","value":OBJECT}.`,
  );
}

function tooDeep(): RangeError {
  return new RangeError(`The value is nested more than ${DEPTH_MAX} levels deep.`);
}
