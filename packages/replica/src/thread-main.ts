/** Runs a store in this thread, beside a daemon. There is no top-level await, because a CommonJS bundle cannot have one. */
import { workerData } from "node:worker_threads";
import { connect } from "@corosync/client";
import { serveStore } from "./store/serve-store.ts";
import type { WorkerData } from "./store/store-messages.ts";

const data = workerData as WorkerData;
void serveStore(data, connect(data.connectOptions)).then(() => process.exit());
