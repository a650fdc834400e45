import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { playTranscript } from "../src/transcript.ts";

const folder = fileURLToPath(new URL("transcripts/", import.meta.url));

/** `npx vitest run --project simulator transcripts -u` updates the transcripts. Read the diff before you keep it. */
describe("transcripts", () => {
  it.each(readdirSync(folder))("%s tells what happens", async (name) => {
    const played = await playTranscript(readFileSync(folder + name, "utf8"));
    await expect(played).toMatchFileSnapshot(folder + name);
  });

  it("say which line is wrong", async () => {
    await expect(playTranscript("cluster 2\nstart 3\n")).rejects.toThrow(
      'line 2, "start 3": "3" is not a whole number from 1 to 2',
    );
    await expect(playTranscript("start 1\n")).rejects.toThrow("the first command is `cluster`");
  });
});
