import { Command } from "@commander-js/extra-typings";
import { describe, expect, it } from "vitest";
import { readCommand as read, replayCommand } from "../src/cli/command-line.ts";
import { formatSchedule, parseSchedule } from "../src/faults/schedule-file.ts";
import { PROFILES } from "../src/internal.ts";
import { PROFILE_OPTIONS } from "../src/profile.ts";

const quietParser = () => new Command().exitOverride().configureOutput({ writeErr: () => undefined });
const readCommand = (args: string[]) => read(args, quietParser());

const FAULTS = `[
  { "kind": "partition", "atMs": 5000, "forMs": 2000, "sides": [[1, 2], [3, 4, 5]] },
  { "kind": "cut", "atMs": 6000, "forMs": 500, "from": [1], "to": [2, 3] },
  { "kind": "network", "atMs": 7000, "forMs": 900, "loss": 0.2, "delayMs": 3 },
  { "kind": "link", "atMs": 8000, "forMs": 3000, "link": 1, "nodes": [2], "passesBytes": 1000 },
  { "kind": "pause", "atMs": 9000, "forMs": 1500, "node": 3 },
  { "kind": "slow", "atMs": 9500, "forMs": 800, "node": 1, "packetMs": 4 },
  { "kind": "clock", "atMs": 9600, "forMs": 5000, "node": 2, "rate": 1.1 },
  { "kind": "full", "atMs": 9900, "forMs": 400, "node": 4, "refuses": true },
  { "kind": "crash", "atMs": 12000, "forMs": 700, "node": 2, "forgets": true },
  { "kind": "blackout", "atMs": 13000, "forMs": 900 },
  { "kind": "leave", "atMs": 14000, "forMs": 700, "node": 5 }
]`;

describe("the command line", () => {
  it("overrides a profile with options, all of which --help lists", () => {
    const { profile, profileName } = readCommand(["--profile", "calm", "--loss", "0.05", "--load", "7"]);
    expect(profileName).toBe("calm");
    expect(profile).toEqual({ ...PROFILES.calm, loss: 0.05, load: 7 });
    const parser = quietParser();
    read([], parser);
    for (const { name } of PROFILE_OPTIONS) expect(parser.helpInformation()).toContain(`--${name} `);
  });

  it("names the invalid option", () => {
    expect(() => readCommand(["--loss", "2"])).toThrow(
      '--loss must be a decimal number between 0 and 1, but is "2"',
    );
    expect(() => readCommand(["--burst", "1.5"])).toThrow("--burst must be a decimal integer");
    expect(() => readCommand(["--nodes", "385"])).toThrow(
      '--nodes must be a decimal integer between 1 and 384, but is "385"',
    );
    expect(() => readCommand(["--seed", "x"])).toThrow("--seed");
    expect(() => readCommand(["--profile", "mad"])).toThrow("Allowed choices are idle, calm");
    expect(() => readCommand(["--los", "0.1"])).toThrow("--los");
  });

  it("accepts only plain decimal numbers, and reports errors in one line", () => {
    const refused = (args: string[], message: string) => {
      expect(() => readCommand(args), args.join(" ")).toThrow(message);
      expect(() => readCommand(args), args.join(" ")).not.toThrow("\n");
    };
    refused(["--seed="], '--seed must be a decimal integer between 0 and 4294967295, but is ""');
    refused(["--seed", "0x10"], "--seed must be a decimal integer");
    refused(["--seed", "1e3"], "--seed must be a decimal integer");
    refused(["--seed", " 1"], "--seed must be a decimal integer");
    refused(["--seed", "1.5"], '--seed must be a decimal integer between 0 and 4294967295, but is "1.5"');
    refused(["--hours", "-1"], '--hours must be a decimal number between 0.0001 and 100000, but is "-1"');
    refused(["--loss", "-0.1"], '--loss must be a decimal number between 0 and 1, but is "-0.1"');
    refused(["--loss="], '--loss must be a decimal number between 0 and 1, but is ""');
    refused(["--hours", "--trace"], "--hours must be a decimal number");
    refused(["--hours"], "--hours");
    expect(readCommand(["--hours", ".5", "--loss=0.25", "--no-shrink"])).toMatchObject({
      hours: 0.5,
      profile: { loss: 0.25 },
      shrink: false,
    });
  });

  it("rejects inconsistent values, and zero counts", () => {
    const last = ["--seed", "4294967295", "--seeds"];
    expect(readCommand([...last, "1"])).toMatchObject({ seed: 4294967295, seeds: 1 });
    expect(() => readCommand([...last, "2"])).toThrow("--seeds must be at most 1 with --seed 4294967295");
    expect(readCommand(["--c-nodes", "3", "--nodes", "3"]).profile.cNodes).toBe(3);
    expect(() => readCommand(["--c-nodes", "9", "--nodes", "3"])).toThrow(
      "--c-nodes must be at most --nodes (3)",
    );
    for (const name of ["groups", "processes", "burst", "message-bytes"])
      expect(() => readCommand([`--${name}`, "0"])).toThrow(
        `--${name} must be a decimal integer between 1 and`,
      );
  });

  it("names --schedule when the schedule cannot be read", () => {
    const refused = (source: string, message: string) =>
      expect(() => readCommand(["--schedule", source]), source).toThrow(message);
    refused("", "--schedule must name a file or be a JSON array, but is empty");
    refused("/nope", "--schedule: /nope cannot be read: ENOENT");
    refused(import.meta.dirname, `--schedule: ${import.meta.dirname} cannot be read: EISDIR`);
    refused('{"kind":"x"}', "--schedule: must be an array of faults");
    refused(import.meta.filename, `--schedule: ${import.meta.filename}: not JSON`);
  });

  it("prints a replay command that parses to the same run", () => {
    const args = ["--seed", "12", "--nodes", "7", "--hours", "0.0123", "--profile", "wrap", "--loss", "0.01"];
    const command = readCommand([...args, "--crashes", "0.5", "--schedule", FAULTS.replaceAll("\n", "")]);
    const written = replayCommand(command, 12, { ...command, schedule: formatSchedule(command.schedule!) });
    const argv = [...written.matchAll(/'([^']*)'|(\S+)/g)].map((match) => match[1] ?? match[2]!);
    expect(argv.slice(0, 4)).toEqual(["npm", "run", "simulate", "--"]);
    expect(readCommand(argv.slice(4))).toEqual({ ...command, trace: true });
  });
});

describe("a fault schedule", () => {
  it("round-trips in the documented format", () => {
    const faults = parseSchedule(FAULTS, "file", 5, 18_000);
    expect(faults).toHaveLength(11);
    expect(parseSchedule(formatSchedule(faults), "line", 5, 18_000)).toEqual(faults);
  });

  it("is rejected with the number of the fault and the invalid field", () => {
    const refused = (text: string, message: string) =>
      expect(() => parseSchedule(text, "f.json", 3, 1000.5), text).toThrow(`f.json: ${message}`);
    refused("{", "not JSON");
    refused("{}", "must be an array of faults");
    refused("[1]", "fault 1: must be an object");
    refused('[{"kind":"flood"}]', "fault 1: kind must be one of partition, cut, network");
    refused('[{"kind":"pause","atMs":1,"forMs":1}]', "fault 1: missing field node for the kind pause");
    refused('[{"kind":"pause","atMs":1,"forMs":1,"node":4}]', "fault 1: node must be a node from 1 to 3");
    refused('[{"kind":"pause","atMs":-1,"forMs":1,"node":1}]', "fault 1: atMs must be a number from 0");
    const pauseAt = (atMs: string) => `[{"kind":"pause","atMs":${atMs},"forMs":1,"node":1}]`;
    refused(pauseAt("1e10"), "fault 1: atMs must be within the run, which takes 1001 ms, not 10000000000");
    refused(pauseAt("1e12"), "fault 1: atMs must be");
    expect(parseSchedule(pauseAt("1001"), "f.json", 3, 1000.5)).toHaveLength(1);
    refused(
      '[{"kind":"pause","atMs":1,"forMs":1,"node":1,"loss":1}]',
      "fault 1: unknown field loss for the kind pause",
    );
    refused('[{"kind":"network","atMs":1,"forMs":1,"loss":2}]', "fault 1: loss must be a number from 0 to 1");
    refused(
      '[{"kind":"cut","atMs":1,"forMs":1,"from":[9],"to":[1]}]',
      "fault 1: from must be a list of nodes",
    );
  });
});
