import { execFileSync } from "node:child_process";
import { expect, it } from "vitest";

const BUILT = new URL("../../dist/system/index.js", import.meta.url).href;

it("says what to do when --permission forbids a flush", () => {
  const program = `import { syncDirectory, syncPathSync } from "${BUILT}";
    for (const sync of [syncDirectory, syncPathSync])
      await Promise.try(sync, ".").catch((error) => console.log(error.code, error.message));`;
  const flags = ["--permission", "--allow-fs-read=*", "--input-type=module"];
  const output = execFileSync(process.execPath, [...flags, "-e", program], { encoding: "utf8" });
  expect(output).toMatch(/^(ERR_ACCESS_DENIED .* Start the program without --permission\.\n){2}$/);
});
