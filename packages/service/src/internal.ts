// For the other packages of this project. Any release may change these.

export { AdminClient } from "./client/admin-client.ts";
export { createDefinedClient } from "./client/defined-client.ts";
export type { Forecast } from "./defined/admin/admin-protocol.ts";
export { type Backup, readBackup } from "./defined/admin/backup-file.ts";
export { DefinedEngine } from "./defined/defined-engine.ts";
export { outlineOf } from "./defined/definition.ts";
export { KEY_CHARACTERS_MAX } from "./defined/protocol.ts";
export { LOSS_NOTICE } from "./defined/round-facts.ts";
export { comparedPartOf } from "./defined/snapshot.ts";
export { digestOf } from "./defined/state-digest.ts";
export { StateMachine } from "./defined/state-machine.ts";
export { deserialize, serialize } from "./defined/state-slices.ts";
export { type Activity, InlineRunner, type Machine, type Task, type TaskResult } from "./defined/tasks.ts";
export { VALUES } from "./serializer.ts";
export { plainCopyOf } from "./transaction/copy.ts";
