/**
 * A snapshot travels, and is stored, in pieces. Each line of a piece is either a JSON array of items, or an apostrophe
 * followed by one item that is a string. Such a string is copied as it is, which is several times faster than JSON.
 */

/** The number of characters at which a piece is full. Items are never split. */
const PIECE_CHARACTERS = 64 * 1024;
const APOSTROPHE = 0x27;
const LINE_END = 0x0a;
/** UTF-8 cannot carry half of a surrogate pair, but JSON can. */
const LONE_SURROGATE = /\p{Surrogate}/u;

/** Packs items into pieces. @throws TypeError for an item that JSON cannot write */
export function* writePieces(items: Iterable<unknown>): Generator<string, void, undefined> {
  let piece = "";
  /** What is still missing at the end of the last line. */
  let closing = "";
  for (const item of items) {
    if (typeof item === "string" && !item.includes("\n") && !LONE_SURROGATE.test(item)) {
      piece += `${closing}'${item}`;
      closing = "\n";
    } else {
      piece += `${closing === "]\n" ? "," : `${closing}[`}${JSON.stringify(item) ?? "null"}`;
      closing = "]\n";
    }
    if (piece.length < PIECE_CHARACTERS) continue;
    yield piece + closing;
    piece = "";
    closing = "";
  }
  if (piece !== "") yield piece + closing;
}

/**
 * Returns the items of a piece. Each string is decoded by itself, because a slice of a longer string would keep all of
 * that in memory.
 * @throws SyntaxError or TypeError for a line that is neither a string nor a JSON array
 */
export function readPiece(piece: Uint8Array | string): unknown[] {
  const bytes =
    typeof piece === "string"
      ? Buffer.from(piece)
      : Buffer.from(piece.buffer, piece.byteOffset, piece.length);
  const items: unknown[] = [];
  for (let start = 0, end = 0; start < bytes.length; start = end + 1) {
    end = bytes.indexOf(LINE_END, start);
    if (end < 0) end = bytes.length;
    if (bytes[start] === APOSTROPHE) items.push(bytes.toString("utf8", start + 1, end));
    else for (const item of JSON.parse(bytes.toString("utf8", start, end))) items.push(item);
  }
  return items;
}
