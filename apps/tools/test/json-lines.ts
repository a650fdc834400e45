import { readFileSync } from "node:fs";
import { Ajv } from "ajv";

const schema = JSON.parse(
  readFileSync(new URL("../schema/tool-output.schema.json", import.meta.url), "utf8"),
) as { readonly $defs: Readonly<Record<string, object>> };
const ajv = new Ajv({ allErrors: true }).addSchema(schema, "output");

/**
 * Validates a tool's `--json` output against the published schema. Without `--json`, it checks nothing.
 * @returns the standard output
 * @throws with the reason when a line does not match the schema
 */
export function checkedOutput(program: string, args: readonly string[], stdout: string): string {
  if (!args.includes("--json") || stdout === "") return stdout;
  for (const line of stdout.trimEnd().split("\n")) checkLine(program, line);
  return stdout;
}

export function checkLine(program: string, line: string): void {
  const validate = ajv.getSchema(`output#/$defs/${program}`);
  if (validate === undefined) throw new Error(`the schema does not have ${program}`);
  if (!validate(JSON.parse(line))) throw new Error(`${program}: ${line}\n${ajv.errorsText(validate.errors)}`);
}
