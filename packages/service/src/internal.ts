// For the other packages of this project. Any release may change these.

export { AdminClient } from "./client/admin-client.ts";
export { type Backup, readBackup } from "./client/backup-file.ts";
export { ConsumerCalls } from "./client/consumer-calls.ts";
export { createDefinedClient } from "./client/defined-client.ts";
export { readBackupUntil, readEntries } from "./client/journal-reader.ts";
export { JournalFollower, readNodeBackupUntil } from "./client/node-journals.ts";
export { outlineOf } from "./definition/outline.ts";
export { firstVersionOf } from "./definition/releases.ts";
export { JournalParser } from "./journal/journal-format.ts";
export { isPosition, type LoggedEntry } from "./journal/logged-entries.ts";
export { comparedPartOf } from "./machine/snapshot.ts";
export { StateMachine } from "./machine/state-machine.ts";
export { plainCopyOf } from "./machine/transaction/copy.ts";
export { DefinedEngine } from "./member/defined-engine.ts";
export { describeDuration, LOSS_NOTICE } from "./plan/round-facts.ts";
export { InlineRunner, type Machine } from "./process/inline-runner.ts";
export type { Forecast } from "./protocol/admin-requests.ts";
export { nodeOfCaller } from "./protocol/caller.ts";
export { CONSUMER_OPERATION } from "./protocol/consumer-requests.ts";
export { argumentOf, KEY_CHARACTERS_MAX, operationOf } from "./protocol/requests.ts";
export { SIZES, type Sizes } from "./protocol/sizes.ts";
export type { Activity, Task, TaskResult } from "./protocol/tasks.ts";
export { piecesOf } from "./protocol/transfer-lines.ts";
export { digestOf } from "./values/digest.ts";
export { VALUES } from "./values/serializer.ts";
export { deserialize, serialize } from "./values/state-slices.ts";
