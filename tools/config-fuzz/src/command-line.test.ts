import { Command } from "@commander-js/extra-typings";
import { describe, expect, it } from "vitest";
import { readCommandLine as read } from "./command-line.ts";

const readCommandLine = (args: string[]) =>
  read(args, new Command().exitOverride().configureOutput({ writeErr: () => undefined }));

describe("the command line of config-fuzz", () => {
  it("has a default for everything", () => {
    expect(readCommandLine([])).toEqual({ files: 200, seed: null, messages: false });
    expect(readCommandLine(["--files", "5000", "--seed", "0", "--messages"])).toEqual({
      files: 5000,
      seed: 0,
      messages: true,
    });
  });

  it("names the option that is wrong", () => {
    expect(() => readCommandLine(["--bogus"])).toThrow("--bogus");
    expect(() => readCommandLine(["file"])).toThrow("too many arguments");
    for (const wrong of ["0", "x", "1.5", "0x10", ""])
      expect(() => readCommandLine([`--files=${wrong}`]), wrong).toThrow(
        /--files .* an integer between 1 and/,
      );
    for (const wrong of ["-1", "2147483648", ""])
      expect(() => readCommandLine([`--seed=${wrong}`]), wrong).toThrow(/--seed .* an integer between 0 and/);
  });
});
