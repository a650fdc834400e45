import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { createService } from "./index.ts";

const USAGE = "usage: npm run create-service -- NAME [--id 8..63]";
const root = fileURLToPath(new URL("../../..", import.meta.url));

try {
  const { values, positionals } = parseArgs({ allowPositionals: true, options: { id: { type: "string" } } });
  const [name, more] = positionals;
  if (name === undefined || more !== undefined) throw new Error(USAGE);
  const folder = createService(root, { name, ...(values.id !== undefined && { id: Number(values.id) }) });
  console.log(
    `Created ${folder}. Next: npm install && npm run build && npx vitest run --config vitest.workspace.ts --project ${name}`,
  );
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}
