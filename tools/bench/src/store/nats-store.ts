import { Kvm } from "@nats-io/kv";
import { connect } from "@nats-io/transport-node";
import type { SharedStore } from "./write-load.ts";

/** Opens a bucket that three NATS servers keep in memory, through the server of this host and NATS's own client. */
export async function openNatsStore(): Promise<Pick<SharedStore, "set">> {
  const connection = await connect({ servers: "127.0.0.1" });
  const bucket = await new Kvm(connection).create("bench", { replicas: 3, storage: "memory" });
  return { set: (key, value) => bucket.put(key, value) };
}
