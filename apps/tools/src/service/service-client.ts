import type { CallOptions, DefinedClient } from "@corosync/service";
import { createDefinedClient } from "@corosync/service/internal";
import type { LocalService } from "./local-node.ts";

type Methods = Readonly<Record<string, (argument: unknown, options: CallOptions) => Promise<unknown>>>;
type Client = Methods & DefinedClient<object, object, never>;

/** Returns a client of the service. A client needs only the names of the operations, which the status has. */
export function clientOf({ cluster, status }: LocalService): Client {
  const { name, requireQuorum, operations } = status;
  const ofKind = (kind: string) =>
    Object.fromEntries(
      operations.filter((one) => one.kind === kind).map((one) => [one.name, () => undefined]),
    );
  const definition = { name, requireQuorum, commands: ofKind("command"), queries: ofKind("query") };
  return cluster.service({
    ipcName: name,
    createClient: (connector) => createDefinedClient(definition, connector) as Client,
  });
}
