// The options of a node in its own thread. The query in this module's URL selects them.
import { udpu } from "@corosync/totem";

const query = new URL(import.meta.url).searchParams;
if (query.has("fails"))
  new BroadcastChannel("failure").onmessage = () => {
    throw new Error("injected failure");
  };

export default {
  nodeId: Number(query.get("nodeId")),
  members: [1, 2].map((nodeId) => ({ nodeId, addresses: [`127.0.0.${nodeId}`] })),
  transport: udpu({ port: Number(query.get("port")) }),
  ringIdDirectory: query.get("ringIdDirectory"),
  settings: { tokenTimeoutMs: 1000 },
};
