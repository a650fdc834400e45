/**
 * Prints the values of a service: its results, its events and its state.
 *
 * JSON lacks many of those values, and `util.inspect` recurses and builds one string, which fails for a deep or a large
 * state. This writer keeps its own stack, and yields its output in chunks.
 *
 * For example, `new Map([["due", new Date(0)]])` is `Map { "due" => 1970-01-01T00:00:00.000Z }` as text, and
 * `{"$type":"Map","value":[["due",{"$type":"Date","value":"1970-01-01T00:00:00.000Z"}]]}` as JSON. corosync-service(8)
 * defines the JSON form, and parse-value.ts reads it.
 */
import { escapeControls } from "@corosync/support";
import { isContainer, itemsOf, type Kind, kindOf, sharedContainers } from "./containers.ts";
import { leafText, TAG } from "./leaves.ts";

/** `text` is indented over several lines. `line` is the same in one line. */
export type Style = "json" | "text" | "line";

const CHUNK_CHARACTERS = 64 * 1024;
/** Deeper containers are printed in one line, because the indentation would grow faster than the value. */
const INDENTED_DEPTH_MAX = 20;
/** A container without other containers is printed in one line if its items have at most this many characters. */
const SHORT_CHARACTERS = 72;
const BARE_KEY = /^[A-Za-z_$][\w$]*$/;

/** The text around and between the items of a container. */
interface Syntax {
  readonly open: string;
  readonly between: string;
  readonly close: string;
  /** The text between a key and its value, for the kinds that have keys. */
  readonly afterKey?: string;
  /** The text of the container if it has no items. */
  readonly empty: string;
}

const tagged = (type: string) => `{"${TAG}":"${type}","value":`;

function jsonSyntax(open: string, close: string, afterKey?: string): Syntax {
  return { open, between: ",", close, empty: open + close, ...(afterKey && { afterKey }) };
}

const JSON_SYNTAX: Readonly<Record<Kind | "escaped", Syntax>> = {
  array: jsonSyntax("[", "]"),
  object: jsonSyntax("{", "}", ":"),
  escaped: jsonSyntax(`${tagged("Object")}{`, "}}", ":"),
  sparse: jsonSyntax(`${tagged("Array")}{`, "}}", ":"),
  set: jsonSyntax(`${tagged("Set")}[`, "]}"),
  map: { ...jsonSyntax(`${tagged("Map")}[[`, "]]}", ","), between: "],[", empty: `${tagged("Map")}[]}` },
};

const TEXT_BRACKETS: Readonly<Record<Kind, readonly [open: string, close: string, afterKey?: string]>> = {
  array: ["[", "]"],
  object: ["{", "}", ": "],
  sparse: ["Array {", "}", ": "],
  set: ["Set {", "}"],
  map: ["Map {", "}", " => "],
};

/** @param depth the container's indentation, or null to print the container in one line */
function textSyntax(kind: Kind, depth: number | null): Syntax {
  const [open, close, afterKey] = TEXT_BRACKETS[kind];
  const outer = depth === null ? " " : `\n${"  ".repeat(depth)}`;
  const inner = depth === null ? " " : `${outer}  `;
  const empty = open + close;
  return {
    open: open + inner,
    between: `,${inner}`,
    close: outer + close,
    empty,
    ...(afterKey && { afterKey }),
  };
}

/** A container whose items are being printed. */
interface Frame {
  readonly items: readonly unknown[];
  readonly syntax: Syntax;
  /** True if the keys are names of properties. */
  readonly hasNames: boolean;
  /** The text after the container's own end. */
  readonly suffix: string;
  at: number;
}

/** Yields the text of a value and a final line break. The text has no control characters but its own line breaks. */
export function* writeValue(root: unknown, style: Style): Generator<string, undefined, undefined> {
  const isJson = style === "json";
  const shared = sharedContainers(root);
  const ids = new Map<object, number>();
  const stack: Frame[] = [];

  /** Returns the text of a leaf, or the beginning of a container, whose items then follow from the stack. */
  const begin = (value: unknown): string => {
    if (!isContainer(value)) return leafText(value, isJson);
    const known = ids.get(value);
    if (known !== undefined) return isJson ? `{"${TAG}":"Ref","id":${known}}` : `<ref *${known}>`;
    let [prefix, suffix] = ["", ""];
    if (shared.has(value)) {
      const id = ids.size + 1;
      ids.set(value, id);
      [prefix, suffix] = isJson ? [`{"${TAG}":"Shared","id":${id},"value":`, "}"] : [`<*${id}> `, ""];
    }
    const kind = kindOf(value);
    const items = itemsOf(value, kind);
    const isIndented = style === "text" && stack.length < INDENTED_DEPTH_MAX && !isShort(items);
    const syntax = isJson
      ? JSON_SYNTAX[kind === "object" && Object.hasOwn(value, TAG) ? "escaped" : kind]
      : textSyntax(kind, isIndented ? stack.length : null);
    if (items.length === 0) return prefix + syntax.empty + suffix;
    stack.push({ items, syntax, hasNames: kind === "object" || kind === "sparse", suffix, at: 0 });
    return prefix + syntax.open;
  };

  let chunk = begin(root);
  for (let frame = stack.at(-1); frame !== undefined; frame = stack.at(-1)) {
    const { items, syntax } = frame;
    const at = frame.at++;
    if (at === items.length) {
      chunk += syntax.close + frame.suffix;
      stack.pop();
    } else if (syntax.afterKey !== undefined && at % 2 === 1) chunk += syntax.afterKey + begin(items[at]);
    else {
      const isBare = !isJson && frame.hasNames && BARE_KEY.test(items[at] as string);
      chunk += (at === 0 ? "" : syntax.between) + (isBare ? items[at] : begin(items[at]));
    }
    if (chunk.length < CHUNK_CHARACTERS) continue;
    yield escapeControls(chunk, "\n");
    chunk = "";
  }
  yield `${escapeControls(chunk, "\n")}\n`;
}

/** Returns a small value in one line, for a message. */
export function valueLine(value: unknown): string {
  return [...writeValue(value, "line")].join("").trimEnd();
}

function isShort(items: readonly unknown[]): boolean {
  let characters = 0;
  for (const item of items) {
    if (isContainer(item) || ArrayBuffer.isView(item)) return false;
    characters += 2 + (typeof item === "string" ? item : leafText(item, false)).length;
    if (characters > SHORT_CHARACTERS) return false;
  }
  return true;
}
