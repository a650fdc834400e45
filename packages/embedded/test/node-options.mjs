// The options of a node in its own thread. The query in this module's URL selects them.
import { udpu } from "@corosync/totem";

const words = new URL(import.meta.url).searchParams;
if (words.has("fails"))
  new BroadcastChannel("failure").onmessage = () => {
    throw new Error("as it was told");
  };

export default {
  nodeId: Number(words.get("nodeId")),
  members: [1, 2].map((nodeId) => ({ nodeId, addresses: [`127.0.0.${nodeId}`] })),
  transport: udpu({ port: Number(words.get("port")) }),
  ringIdDirectory: words.get("ringIdDirectory"),
  settings: { tokenTimeoutMs: 1000 },
};
