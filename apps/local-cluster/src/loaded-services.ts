import { connect, type OperationStatus } from "@corosync/client";
import { shellWord } from "@corosync/support";

/**
 * Returns the lines that tell the user which services a node has loaded, and how to call them.
 * @param paths the modules or packages that the node's configuration names
 */
export async function describeServices(socketDirectory: string, paths: readonly string[]): Promise<string[]> {
  if (paths.length === 0) return [];
  await using cluster = await connect({ socketDirectory });
  // A module that exports its own engine has no such status.
  const services = (await cluster.serviceStatus()) ?? [];
  const tool = `npx corosync-service --socket-dir ${shellWord(socketDirectory)}`;
  return [
    ...paths.map((path) => `every node has loaded ${path}`),
    ...services.flatMap(({ name, declaredVersion, operations }) => {
      const namesOf = (kind: OperationStatus["kind"]) =>
        operations.flatMap((one) => (one.kind === kind ? [one.name] : [])).join(", ") || "none";
      return [
        `service ${name}, version ${declaredVersion}; commands: ${namesOf("command")}; queries: ${namesOf("query")}`,
        `to call the service: ${tool} call ${name} OPERATION [JSON]`,
      ];
    }),
  ];
}
