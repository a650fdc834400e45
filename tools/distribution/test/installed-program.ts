// A user's program. The test copies it into an empty project, where only the tarballs are installed.
import { CsError, connect } from "@corosync/client";
import { service as lockService } from "@corosync/lock";
import { createMemoryNetwork, createRing } from "@corosync/totem";

await using cluster = await connect();
const locks = cluster.service(lockService);
await using lock = await locks.acquire("billing", { waitMs: 30_000 });
const token: bigint = lock.token;
// The error comes from the lock package and the class from the client, so both must share one @corosync/ipc.
const refusal = await locks.acquire("billing", { waitMs: 10 }).catch((error: unknown) => error);
const code = refusal instanceof CsError ? refusal.code : refusal;

const members = [{ nodeId: 7, addresses: ["127.0.0.7"] }];
await using ring = await createRing({ nodeId: 7, members, transport: createMemoryNetwork().transport });
console.log(JSON.stringify({ lock: lock.name, hasToken: token > 0n, code, ring: ring.members }));
