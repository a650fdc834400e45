/**
 * Internal modules of the packages, so that they can be fuzzed in isolation. They are loaded by path from the build
 * output (from the sources under vitest), so the packages need not export them.
 */

// @boundaries-ignore internal module
import type * as CfgMessagesModule from "../../../packages/cfg/dist/rollout/messages.js";
// @boundaries-ignore internal module
import type * as CpgRingMessagesModule from "../../../packages/cpg/dist/protocol/ring-messages.js";
// @boundaries-ignore internal module
import type * as EmbeddedPeerDiscoveryModule from "../../../packages/embedded/dist/peer-discovery.js";
// @boundaries-ignore internal module
import type * as EmbeddedPeerListModule from "../../../packages/embedded/dist/peer-list.js";
// @boundaries-ignore internal module
import type * as EmbeddedPeerMessagesModule from "../../../packages/embedded/dist/peer-messages.js";
// @boundaries-ignore internal module
import type * as EmbeddedPeerServiceModule from "../../../packages/embedded/dist/peer-service.js";
// @boundaries-ignore internal module
import type * as EmbeddedProblemsModule from "../../../packages/embedded/dist/problems.js";
// @boundaries-ignore internal module
import type * as ExecutiveSurveyModule from "../../../packages/executive/dist/node/survey.js";
// @boundaries-ignore internal module
import type * as ExecutiveServiceEndpointModule from "../../../packages/executive/dist/service-endpoint.js";
// @boundaries-ignore internal module
import type * as ExecutiveSyncMessagesModule from "../../../packages/executive/dist/sync-messages.js";
// @boundaries-ignore internal module
import type * as IpcFrameReaderModule from "../../../packages/ipc/dist/protocol/frame-reader.js";
// @boundaries-ignore internal module
import type * as LockProtocolModule from "../../../packages/lock/dist/protocol.js";
// @boundaries-ignore internal module
import type * as TotemGroupsModule from "../../../packages/totem/dist/group/totem-groups.js";
// @boundaries-ignore internal module
import type * as TotemPacketReceiverModule from "../../../packages/totem/dist/transport/packet-receiver.js";
// @boundaries-ignore internal module
import type * as TotemReplayFilterModule from "../../../packages/totem/dist/transport/replay-filter.js";
// @boundaries-ignore internal module
import type * as TotemCommitTokenModule from "../../../packages/totem/dist/wire/commit-token.js";
// @boundaries-ignore internal module
import type * as TotemHeaderModule from "../../../packages/totem/dist/wire/header.js";
// @boundaries-ignore internal module
import type * as TotemHoldCancelModule from "../../../packages/totem/dist/wire/hold-cancel.js";
// @boundaries-ignore internal module
import type * as TotemJoinModule from "../../../packages/totem/dist/wire/join.js";
// @boundaries-ignore internal module
import type * as TotemLivenessProbeModule from "../../../packages/totem/dist/wire/liveness-probe.js";
// @boundaries-ignore internal module
import type * as TotemMcastModule from "../../../packages/totem/dist/wire/mcast.js";
// @boundaries-ignore internal module
import type * as TotemMergeDetectModule from "../../../packages/totem/dist/wire/merge-detect.js";
// @boundaries-ignore internal module
import type * as TotemOrfTokenModule from "../../../packages/totem/dist/wire/orf-token.js";
// @boundaries-ignore internal module
import type * as TotemStabilityProbeModule from "../../../packages/totem/dist/wire/stability-probe.js";

const FROM_SOURCE = import.meta.url.endsWith(".ts");

async function part<Module>(packageName: string, module: string): Promise<Module> {
  const path = FROM_SOURCE ? `src/${module}.ts` : `dist/${module}.js`;
  const url = new URL(`../../../packages/${packageName}/${path}`, import.meta.url);
  return (await import(/* @vite-ignore */ url.href)) as Module;
}

export const wire = {
  header: await part<typeof TotemHeaderModule>("totem", "wire/header"),
  orfToken: await part<typeof TotemOrfTokenModule>("totem", "wire/orf-token"),
  mcast: await part<typeof TotemMcastModule>("totem", "wire/mcast"),
  mergeDetect: await part<typeof TotemMergeDetectModule>("totem", "wire/merge-detect"),
  join: await part<typeof TotemJoinModule>("totem", "wire/join"),
  commitToken: await part<typeof TotemCommitTokenModule>("totem", "wire/commit-token"),
  holdCancel: await part<typeof TotemHoldCancelModule>("totem", "wire/hold-cancel"),
  livenessProbe: await part<typeof TotemLivenessProbeModule>("totem", "wire/liveness-probe"),
  stabilityProbe: await part<typeof TotemStabilityProbeModule>("totem", "wire/stability-probe"),
};
export const { TotemGroups } = await part<typeof TotemGroupsModule>("totem", "group/totem-groups");
export const { PacketReceiver } = await part<typeof TotemPacketReceiverModule>(
  "totem",
  "transport/packet-receiver",
);
export const { ReplayFilter } = await part<typeof TotemReplayFilterModule>(
  "totem",
  "transport/replay-filter",
);
export const embedded = {
  ...(await part<typeof EmbeddedPeerDiscoveryModule>("embedded", "peer-discovery")),
  ...(await part<typeof EmbeddedPeerListModule>("embedded", "peer-list")),
  ...(await part<typeof EmbeddedPeerServiceModule>("embedded", "peer-service")),
  ...(await part<typeof EmbeddedPeerMessagesModule>("embedded", "peer-messages")),
  ...(await part<typeof EmbeddedProblemsModule>("embedded", "problems")),
};
export const { FrameReader } = await part<typeof IpcFrameReaderModule>("ipc", "protocol/frame-reader");
export const cpgRing = await part<typeof CpgRingMessagesModule>("cpg", "protocol/ring-messages");
export const sync = await part<typeof ExecutiveSyncMessagesModule>("executive", "sync-messages");
export const survey = await part<typeof ExecutiveSurveyModule>("executive", "node/survey");
export const rolloutMessages = await part<typeof CfgMessagesModule>("cfg", "rollout/messages");
export const lockProtocol = await part<typeof LockProtocolModule>("lock", "protocol");
export const { ServiceEndpoint } = await part<typeof ExecutiveServiceEndpointModule>(
  "executive",
  "service-endpoint",
);
