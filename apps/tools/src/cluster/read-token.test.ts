import { PassThrough, Readable } from "node:stream";
import { expect, it } from "vitest";
import { readToken } from "./read-token.ts";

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
  expect(await readToken(endless, new PassThrough())).toMatch(/^x*$/);
});
