import { PassThrough, Readable } from "node:stream";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { readToken } from "./read-token.ts";
import { formatToken, parseToken, tokenFault } from "./token.ts";

const TOKEN = "192.0.2.1-5405-00112233445566778899aabbccddeeff";

/** Types keys at a terminal. `events` has the changes of the terminal's mode, and all that is shown. */
function typed(keys: string) {
  const events: (string | boolean)[] = [];
  const input = Object.assign(new PassThrough(), {
    isTTY: true,
    setRawMode: (isRaw: boolean) => events.push(isRaw),
  });
  const prompts = Object.assign(new PassThrough(), { write: (text: string) => events.push(text) > 0 });
  const token = readToken(input, prompts);
  input.write(keys);
  return { token, events };
}

it("turns a terminal's echo off before it asks for the token, and on again afterwards", async () => {
  const { token, events } = typed("\rsecrex\x7ft\r");
  expect(await token).toBe("secret");
  expect(events).toEqual([true, expect.stringContaining("Paste the invitation token"), false, "\n"]);
});

it.each(["sec\x03", "\x04"])("restores the terminal when the user gives up with %j", async (keys) => {
  const { token, events } = typed(keys);
  await expect(token).rejects.toThrow("no token was entered");
  expect(events).toContain(false);
});

it.each(["secret\n", "\n\nsecret\nmore", "\ufeffsecret\r\n"])(
  "reads %j from a pipe that stays open, without a question",
  async (text) => {
    const [input, prompts] = [new PassThrough(), new PassThrough()];
    input.write(text);
    expect([(await readToken(input, prompts)).trimEnd(), prompts.read()]).toEqual(["secret", null]);
  },
);

it.each(["x", "\n"])("stops reading an endless input of %j", async (character) => {
  const endless = new Readable({ read: () => void endless.push(character.repeat(100)) });
  await expect(readToken(endless, new PassThrough())).rejects.toThrow("limit of 1024 characters");
});

it("ignores white space anywhere in a token from a pipe that stays open", async () => {
  const blank = fc.constantFrom("\n", "\r\n", "\n\n  ", " ", "\t", "\u00a0", "\u200b", "\ufeff");
  await fc.assert(
    fc.asyncProperty(fc.array(fc.tuple(fc.nat(TOKEN.length - 1), blank)), async (insertions) => {
      const characters = [...TOKEN];
      for (const [index, text] of insertions) characters[index] = text + characters[index];
      const input = new PassThrough();
      input.write(`${characters.join("")}\nmore`);
      expect(formatToken(parseToken(await readToken(input, new PassThrough()))!)).toBe(TOKEN);
    }),
  );
});

it("reads the rest of a wrapped token from a terminal, until an empty line", async () => {
  const start = TOKEN.slice(0, 30);
  expect(await typed(`${start}\r${TOKEN.slice(30)}\r`).token).toBe(TOKEN);
  expect(await typed(`${start}\r\r`).token).toBe(start);
});

it.each([
  [Buffer.from(`\ufeff${TOKEN}\r\n`, "utf16le"), "UTF-16"],
  [Buffer.from(`"${TOKEN}"\n`), "in quotes"],
  [Buffer.from(`${TOKEN.slice(0, -1)}\n`), "the whole token"],
])("says why a token is not valid: %#", async (bytes, cause) => {
  const text = await readToken(new PassThrough().end(bytes), new PassThrough());
  expect([parseToken(text), tokenFault(text)]).toEqual([null, expect.stringContaining(cause)]);
});
