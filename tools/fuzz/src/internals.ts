/**
 * Internal modules of the packages, so that they can be fuzzed in isolation. They are loaded by path from the build
 * output (from the sources under vitest), so the packages need not export them.
 */
const FROM_SOURCE = import.meta.url.endsWith(".ts");

async function part<Module>(packageName: string, module: string): Promise<Module> {
  const path = FROM_SOURCE ? `src/${module}.ts` : `dist/${module}.js`;
  const url = new URL(`../../../packages/${packageName}/${path}`, import.meta.url);
  return (await import(/* @vite-ignore */ url.href)) as Module;
}

export const wire = {
  header: await part<typeof import("../../../packages/totem/dist/wire/header.js")>("totem", "wire/header"),
  orfToken: await part<typeof import("../../../packages/totem/dist/wire/orf-token.js")>(
    "totem",
    "wire/orf-token",
  ),
  mcast: await part<typeof import("../../../packages/totem/dist/wire/mcast.js")>("totem", "wire/mcast"),
  mergeDetect: await part<typeof import("../../../packages/totem/dist/wire/merge-detect.js")>(
    "totem",
    "wire/merge-detect",
  ),
  join: await part<typeof import("../../../packages/totem/dist/wire/join.js")>("totem", "wire/join"),
  commitToken: await part<typeof import("../../../packages/totem/dist/wire/commit-token.js")>(
    "totem",
    "wire/commit-token",
  ),
  holdCancel: await part<typeof import("../../../packages/totem/dist/wire/hold-cancel.js")>(
    "totem",
    "wire/hold-cancel",
  ),
  livenessProbe: await part<typeof import("../../../packages/totem/dist/wire/liveness-probe.js")>(
    "totem",
    "wire/liveness-probe",
  ),
  stabilityProbe: await part<typeof import("../../../packages/totem/dist/wire/stability-probe.js")>(
    "totem",
    "wire/stability-probe",
  ),
};
export const { TotemGroups } = await part<
  typeof import("../../../packages/totem/dist/group/totem-groups.js")
>("totem", "group/totem-groups");
export const { PacketReceiver } = await part<
  typeof import("../../../packages/totem/dist/transport/packet-receiver.js")
>("totem", "transport/packet-receiver");
export const { ReplayFilter } = await part<
  typeof import("../../../packages/totem/dist/transport/replay-filter.js")
>("totem", "transport/replay-filter");
export const embedded = {
  ...(await part<typeof import("../../../packages/embedded/dist/peer-discovery.js")>(
    "embedded",
    "peer-discovery",
  )),
  ...(await part<typeof import("../../../packages/embedded/dist/peer-list.js")>("embedded", "peer-list")),
  ...(await part<typeof import("../../../packages/embedded/dist/peer-service.js")>(
    "embedded",
    "peer-service",
  )),
  ...(await part<typeof import("../../../packages/embedded/dist/peer-messages.js")>(
    "embedded",
    "peer-messages",
  )),
  ...(await part<typeof import("../../../packages/embedded/dist/problems.js")>("embedded", "problems")),
};
export const { FrameReader } = await part<
  typeof import("../../../packages/ipc/dist/protocol/frame-reader.js")
>("ipc", "protocol/frame-reader");
export const cpgRing = await part<typeof import("../../../packages/cpg/dist/protocol/ring-messages.js")>(
  "cpg",
  "protocol/ring-messages",
);
export const sync = await part<typeof import("../../../packages/executive/dist/sync-messages.js")>(
  "executive",
  "sync-messages",
);
export const survey = await part<typeof import("../../../packages/executive/dist/node/survey.js")>(
  "executive",
  "node/survey",
);
export const rolloutMessages = await part<typeof import("../../../packages/cfg/dist/rollout/messages.js")>(
  "cfg",
  "rollout/messages",
);
export const lockProtocol = await part<typeof import("../../../packages/lock/dist/protocol.js")>(
  "lock",
  "protocol",
);
export const { ServiceEndpoint } = await part<
  typeof import("../../../packages/executive/dist/service-endpoint.js")
>("executive", "service-endpoint");
