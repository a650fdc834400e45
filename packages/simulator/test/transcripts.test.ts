import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { runTranscript } from "../src/transcript.ts";

const folder = fileURLToPath(new URL("transcripts/", import.meta.url));

/** `npx vitest run --project simulator transcripts -u` updates the transcripts. Read the diff before you keep it. */
describe("transcripts", () => {
  it.each(readdirSync(folder))("%s matches the simulation", { tags: "slow" }, async (name) => {
    const played = await runTranscript(readFileSync(folder + name, "utf8"));
    await expect(played).toMatchFileSnapshot(folder + name);
  });

  it("report the number of an invalid line", async () => {
    await expect(runTranscript("cluster 2\nstart 3\n")).rejects.toThrow(
      'line 2, "start 3": "3" is not an integer between 1 and 2',
    );
    await expect(runTranscript("start 1\n")).rejects.toThrow("the first command must be `cluster`");
  });
});
