import type { CallOptions, DefinedClient } from "@corosync/service";
import { createDefinedClient } from "@corosync/service/internal";
import type { LocalService } from "./local-node.ts";

type Methods = Readonly<Record<string, (argument: unknown, options: CallOptions) => Promise<unknown>>>;
type Client = Methods & DefinedClient<object, object, never>;

/** Returns a client of the service with the given operations. A client needs only their names, and not their code. */
export function clientOf(
  { cluster, status: { name } }: LocalService,
  { commands = [], queries = [] }: { commands?: readonly string[]; queries?: readonly string[] } = {},
): Client {
  const table = (names: readonly string[]) => Object.fromEntries(names.map((one) => [one, () => undefined]));
  const definition = { name, commands: table(commands), queries: table(queries) };
  return cluster.service({
    ipcName: name,
    createClient: (connector) => createDefinedClient(definition, connector) as Client,
  });
}
