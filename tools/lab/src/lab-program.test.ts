import { expect, it, vi } from "vitest";
import { integer, labProgram, list, number, oneOf, pair, runProgram } from "./lab-program.ts";

it.each([
  ["1.5", number(0, 2), 1.5],
  ["2", integer(1, 2), 2],
  ["knet", oneOf("udpu", "knet"), "knet"],
  ["3,8", list(integer(3, 200)), [3, 8]],
  ["window_size=300", pair("="), ["window_size", "300"]],
])("reads %s", (text, read: (text: string) => unknown, value) => expect(read(text)).toEqual(value));

it.each([
  ["", number(0, 1)],
  ["x", number(0, 1)],
  ["-1", number(0, 1)],
  ["1.5", integer(1, 2)],
  ["3", integer(1, 2)],
  ["udp", oneOf("udpu", "knet")],
  ["3,", list(integer(3, 200))],
  ["window_size", pair("=")],
  ["window_size=", pair("=")],
])("refuses %j", (text, read: (text: string) => unknown) =>
  expect(() => read(text)).toThrow(`"${text.split(",").at(-1)}"`),
);

it("prints an error without a stack trace", async () => {
  const print = vi.spyOn(console, "error").mockReturnValue();
  const program = labProgram("measure")
    .exitOverride()
    .configureOutput({ writeErr: () => undefined });
  await runProgram({
    name: () => program.name(),
    parseAsync: () => program.parseAsync(["--nonsense"], { from: "user" }),
  });
  expect(print).toHaveBeenCalledExactlyOnceWith("measure: error: unknown option '--nonsense'");
  expect(process.exitCode).toBe(1);
  process.exitCode = undefined;
});
