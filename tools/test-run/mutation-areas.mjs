// @ts-check

/**
 * @param {string} file of the ring, which the tests of a single node with scripted peers must protect
 * @param {string[]} more names of further test files
 */
const ringArea = (file, ...more) => ({
  files: [`packages/totem/src/ring/${file}.ts`],
  tests: ["protocol/*", ...more].map((name) => `packages/totem/test/${name}.test.ts`),
});

/**
 * The areas of mutation testing: patterns of the files to mutate, and of the tests that must notice. The tests run once
 * for each mutant, so they must be fast and start no process. The packages that the patterns name are loaded from their
 * sources, and all others from the build. `mutation/survivors/AREA.json` has the reasons why mutants may survive.
 * With `maxTurns`, a test fails when it has waited for that many turns of the event loop.
 *
 * @type {Record<string, { files: string[], tests: string[], maxTurns?: number }>}
 */
export const AREAS = {
  gather: ringArea("gather", "membership-reason", "slow-nodes"),
  commit: ringArea("commit"),
  recovery: ringArea("recovery"),
  "token-visit": ringArea("token-visit"),
  delivery: ringArea("delivery"),
  policy: {
    files: [
      "packages/totem/src/ring/policy/{membership-policy,active-policy,policy-state,admission,stability}.ts",
      "packages/totem/src/ring/{policy-calls,progress}.ts",
    ],
    tests: [
      "packages/totem/src/ring/policy/membership-policy.test.ts",
      "packages/totem/test/{admission,stability,slow-nodes,membership-reason,protocol/*}.test.ts",
    ],
  },
  driver: {
    // The file that is left out only passes calls on to Node.
    files: ["packages/totem/src/driver/*.ts", "!packages/totem/src/driver/event-loop.ts"],
    tests: ["packages/totem/src/driver.test.ts", "packages/totem/src/driver/*.test.ts"],
    maxTurns: 1000,
  },
  "link-choice": {
    files: ["packages/knet/src/{host,link,ping-loss,ping-window,queue-delay}.ts"],
    tests: [
      "packages/knet/src/{ping-loss,ping-window,queue-delay}.test.ts",
      "packages/knet/test/{host,link}.test.ts",
    ],
  },
  "vote-count": {
    files: ["packages/votequorum/src/engine/{decision,tie-breaker,vote-calculation}.ts"],
    tests: [
      "packages/votequorum/src/engine/*.test.ts",
      "packages/votequorum/test/{scenarios,comparison,counting,last-man-standing,device,requests,would-be-quorate,quorum-expiry,restored-machine}.test.ts",
    ],
  },
  leases: {
    files: ["packages/lock/src/{lock-leases,lock-session,locks}.ts"],
    tests: ["packages/lock/test/{lease-table,leases,locks,majority,session}.test.ts"],
  },
  protocol: {
    // The file that is left out only words messages.
    files: ["packages/replica/src/protocol/*.ts", "!packages/replica/src/protocol/read-only-reason.ts"],
    tests: ["packages/replica/test/protocol/*.test.ts", "packages/replica/src/protocol/*.test.ts"],
  },
  storage: {
    files: ["packages/replica/src/storage/log-storage.ts"],
    tests: ["packages/replica/test/storage/*.test.ts"],
  },
  database: {
    files: [
      "packages/replica/src/storage/database.ts",
      "packages/replica/src/store/{check-database,disk-space}.ts",
    ],
    tests: ["packages/replica/test/store/{database,disk-space}.test.ts"],
  },
  directory: {
    files: ["packages/replica/src/storage/{directory,checkpoint-reserve}.ts"],
    tests: ["packages/replica/test/directory.test.ts"],
  },
  tables: {
    files: ["packages/replica/src/store/{tables,snapshot,snapshot-chunk}.ts"],
    tests: ["packages/replica/test/store/tables.test.ts"],
  },
  "store-state": {
    files: ["packages/replica/src/store/store-state.ts"],
    tests: ["packages/replica/test/store/store-state.test.ts"],
  },
  store: {
    files: ["packages/replica/src/store/store.ts"],
    tests: ["packages/replica/test/store/member.test.ts"],
  },
  "store-ports": {
    files: [
      "packages/replica/src/store/{run-store,serve-store,store-link,store-messages,node-list,clock}.ts",
    ],
    tests: [
      "packages/replica/test/store/{run-store,serve-store,store-link,store-messages,node-list,clock}.test.ts",
    ],
  },
  "store-sizes": {
    files: ["packages/replica/src/store/{entry,store-limits,store-settings}.ts"],
    tests: ["packages/replica/test/store/{entry,store-settings}.test.ts"],
  },
  peers: {
    files: ["packages/embedded/src/peer-service.ts"],
    tests: ["packages/embedded/test/peer-service.test.ts"],
  },
  "service-plan": {
    files: [
      "packages/engine/src/voters.ts",
      "packages/service/src/plan/{plan,round-facts,history,agreed-time,versions}.ts",
      "packages/service/src/rules/{newest-copy,acknowledged-version,partitions}.ts",
    ],
    tests: [
      "packages/engine/src/voters.test.ts",
      "packages/service/src/plan/{plan,history,agreed-time}.test.ts",
      "packages/service/src/rules/{newest-copy,acknowledged-version}.test.ts",
      "packages/service/test/differences.test.ts",
      "packages/service/test/{power-cut,replaced-disks,cluster-id,older-files,recovery,moved-hosts,status}.test.ts",
    ],
    maxTurns: 1000,
  },
  "service-machine": {
    files: [
      "packages/service/src/machine/{state-machine,entry-runner,state-builder,outcomes,captures,snapshot}.ts",
      "packages/service/src/machine/{piece-reader,old-entries}.ts",
      "packages/service/src/definition/outline.ts",
      "packages/service/src/protocol/{caller,invalid-argument,transfer-lines}.ts",
      "packages/service/src/machine/{timer-queue,timer-changes,idempotency,validators}.ts",
    ],
    tests: [
      "packages/service/src/machine/{state-machine*,snapshot,timer-queue,idempotency,validators}.test.ts",
      "packages/service/src/protocol/{messages,caller,transfer-lines}.test.ts",
      "packages/service/src/definition/definition.test.ts",
      "packages/service/test/{transactions,idempotency-keys,renamed-timers,schemas,recorded-files,backup,restore}.test.ts",
      "packages/service/test/conversion.test.ts",
    ],
    maxTurns: 1000,
  },
  "service-transaction": {
    // The two excluded files install their wrappers once in each process, so a mutant of them would never be installed.
    files: [
      "packages/service/src/machine/transaction/*.ts",
      "packages/service/src/machine/changes/*.ts",
      "packages/service/src/values/guards/*.ts",
      "!packages/service/src/machine/transaction/determinism.ts",
      "!packages/service/src/values/guards/built-ins.ts",
    ],
    tests: [
      "packages/service/src/machine/transaction/*.test.ts",
      "packages/service/src/machine/changes/*.test.ts",
      "packages/service/src/machine/state-machine-load.test.ts",
      "packages/service/src/values/guards/*.test.ts",
      "packages/service/test/{rollback,transactions,recorded-files}.test.ts",
    ],
    maxTurns: 1000,
  },
  "service-formats": {
    files: [
      "packages/service/src/values/{state-slices,value-kinds,digest,hash}.ts",
      "packages/service/src/values/{capture,collection-cursor,object-table}.ts",
      "packages/service/src/values/{slice-items,slice-reader,slice-writer}.ts",
      "packages/service/src/protocol/{messages,requests}.ts",
    ],
    tests: [
      "packages/service/src/values/{capture,state-slices,digest}.test.ts",
      "packages/service/src/protocol/{messages,requests}.test.ts",
    ],
  },
  "service-parts": {
    files: [
      "packages/service/src/journal/local-replica.ts",
      "packages/service/src/process/{task-queue,inline-runner}.ts",
      "packages/service/src/serving/{calls,subscribers}.ts",
      "packages/service/src/back-off.ts",
      "packages/service/src/status/service-status.ts",
    ],
    tests: [
      "packages/service/src/journal/local-replica.test.ts",
      "packages/service/src/process/{task-queue,inline-runner}.test.ts",
      "packages/service/src/serving/{calls,subscribers}.test.ts",
      "packages/service/src/back-off.test.ts",
      "packages/service/src/status/service-status.test.ts",
      "packages/service/test/status.test.ts",
    ],
    maxTurns: 1000,
  },
  "service-rounds": {
    files: [
      "packages/service/src/rounds/{state-exchange,part-sender,differences}.ts",
      "packages/service/src/serving/{serving,call-intake,copy-updater,commit,agreement,confirmations,ticker,validation-queue}.ts",
      "packages/service/src/rules/{quorum-rules,merge-rules,majority-commit,local-commit}.ts",
      "packages/service/src/protocol/{seed,checksums}.ts",
      "packages/service/src/journal/checksum-log.ts",
    ],
    tests: [
      "packages/service/src/rounds/{state-exchange,part-sender}.test.ts",
      "packages/service/src/serving/{serving,copy-updater,commit,confirmations,validation-queue}.test.ts",
      "packages/service/src/plan/plan.test.ts",
      "packages/service/src/rules/newest-copy.test.ts",
      "packages/service/src/protocol/seed.test.ts",
      "packages/service/test/!(*.long).test.ts",
    ],
    maxTurns: 1000,
  },
  "service-member": {
    files: [
      "packages/service/src/member/{service-member,availability,client-requests,defined-engine}.ts",
      "packages/service/src/rounds/{participation,departure,round,rounds,transitions}.ts",
      "packages/service/src/rounds/{ring-channel,ring-view,backlog-watch,announcement}.ts",
      "packages/service/src/journal/{local-files,conversion}.ts",
    ],
    tests: [
      "packages/service/src/journal/local-files.test.ts",
      "packages/service/src/rounds/transitions.test.ts",
      "packages/service/test/!(*.long).test.ts",
    ],
    maxTurns: 1000,
  },
  "failure-detector": {
    files: ["packages/totem/src/ring/failure-detector.ts", "packages/totem/src/ring/failure-detector/*.ts"],
    tests: [
      "packages/totem/src/ring/failure-detector.test.ts",
      "packages/totem/src/ring/failure-detector/*.test.ts",
    ],
  },
  reachability: {
    files: ["packages/totem/src/ring/policy/{reachability,peer,exclusions,instability}.ts"],
    tests: ["packages/totem/src/ring/policy/{reachability,exclusions,instability}.test.ts"],
  },
  blame: {
    files: [
      "packages/totem/src/ring/policy/{blame,harm-record,probe-history}.ts",
      "packages/support/src/probation.ts",
    ],
    tests: [
      "packages/totem/src/ring/policy/{blame,harm-record,probe-history}.test.ts",
      "packages/support/src/probation.test.ts",
    ],
  },
  quarantine: {
    files: [
      "packages/totem/src/ring/policy/{quarantine,opposition,split,self-quarantine,own-ring,situation}.ts",
    ],
    tests: ["packages/totem/src/ring/policy/{quarantine,opposition,split,self-quarantine,own-ring}.test.ts"],
  },
};
