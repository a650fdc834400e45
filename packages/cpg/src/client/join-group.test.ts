import { expect, it } from "vitest";
import { joinGroup } from "./join-group.ts";

it("names a misspelled option instead of a missing daemon", async () => {
  await expect(joinGroup("orders", { socketDir: "sockets" } as never)).rejects.toThrow(
    '"socketDir" is not an option; the options are socketDirectory',
  );
});
