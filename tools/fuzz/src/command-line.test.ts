import { describe, expect, it } from "vitest";
import { runCommand } from "./command.ts";
import { readCommandLine } from "./command-line.ts";

async function run(...args: string[]): Promise<{ readonly code: number; readonly printed: string }> {
  const lines: string[] = [];
  const code = await runCommand(args, (line) => lines.push(line));
  return { code, printed: lines.join("\n") };
}

describe("fuzz --replay", () => {
  it("rejects input that is not base64", async () => {
    for (const broken of ["!!!", "AAA", "AAAA!", "AA=", "A A="]) {
      const { code, printed } = await run("--target", "wire-join", "--replay", broken);
      expect(printed, broken).toMatch(/^--replay must be base64, /);
      expect(code, broken).toBe(2);
    }
    expect(readCommandLine(["--target", "wire-join", "--replay", "AAECAw=="], console.log).replay).toBe(
      "AAECAw==",
    );
  });

  it("needs the full name of a target, not a prefix", { tags: "slow" }, async () => {
    expect(await run("--target", "wire-join", "--replay", "AAECAw==")).toEqual({
      code: 0,
      printed: "the input passes",
    });
    const { code, printed } = await run("--target", "wire", "--replay", "AAECAw==");
    expect(printed).toContain("--replay needs the full name of a target: wire-header, ");
    expect(code).toBe(2);
  });
});
