import { array, type Field, struct, u8, u32 } from "@corosync/codec";
import { MAX_LINKS } from "@corosync/support/defaults";
import { fixedText } from "./text-fields.ts";

/** The only existing version of the node status format. */
export const NODE_STATUS_VERSION = 1;

/** The status of a link to a node, as seen from the node that answers the request. */
export interface NodeLinkStatus {
  readonly enabled: boolean;
  readonly connected: boolean;
  readonly dynamicallyConnected: boolean;
  /** The maximum number of data bytes that one packet on this link can carry. */
  readonly mtuBytes: number;
  /**
   * The numeric source address of the link. With the transports udp and udpu, `source` holds the other node's address
   * instead, and `destination` is empty.
   */
  readonly source: string;
  readonly destination: string;
}

/** The status of a node, as seen from the node that answers the request. */
export interface CfgNodeStatus {
  readonly nodeId: number;
  readonly reachable: boolean;
  readonly remote: boolean;
  readonly external: boolean;
  /** The minimum, maximum and current version of knet's wire format. A value is 0 if there is no such version. */
  readonly onwire: { readonly minimum: number; readonly maximum: number; readonly current: number };
  /** The status of each link to the node, indexed by link number. There are at most 8 links. */
  readonly links: readonly NodeLinkStatus[];
}

const flag: Field<boolean> = {
  size: 1,
  read: (view, at) => view.getUint8(at) !== 0,
  write: (view, at, value) => view.setUint8(at, value ? 1 : 0),
};

const linkStatus = struct("cfg link status", 520, {
  enabled: [0, flag],
  connected: [1, flag],
  dynamicallyConnected: [2, flag],
  mtuBytes: [4, u32],
  source: [8, fixedText(256)],
  destination: [264, fixedText(256)],
});

/** Node status, version 1 (spec services-quorum-cmap-cfg 6.1), with room for the response's header. */
const nodeStatusResponse = struct("cfg node_status_get response", 4200, {
  version: [24, u32],
  nodeId: [28, u32],
  reachable: [32, flag],
  remote: [33, flag],
  external: [34, flag],
  onwireMinimum: [35, u8],
  onwireMaximum: [36, u8],
  onwireCurrent: [37, u8],
  links: [40, array(linkStatus, MAX_LINKS)],
});

/** Length of the response, whatever the number of links. */
export const NODE_STATUS_RESPONSE_BYTES = nodeStatusResponse.size;

/** Writes everything but the header, which it clears. @throws CodecError when a text is too long */
export function writeNodeStatus(response: Uint8Array, status: CfgNodeStatus): void {
  const { onwire, links, ...node } = status;
  const versions = {
    onwireMinimum: onwire.minimum,
    onwireMaximum: onwire.maximum,
    onwireCurrent: onwire.current,
  };
  const fields = { ...node, ...versions, version: NODE_STATUS_VERSION, links: [...links] };
  nodeStatusResponse.encodeInto(fields, response);
}

/** Decodes a node status, in which unused links are all zero. @throws CodecError if the response is too short */
export function decodeNodeStatus(response: Uint8Array): CfgNodeStatus {
  const fields = nodeStatusResponse.decode(response);
  const { nodeId, reachable, remote, external, links } = fields;
  return {
    nodeId,
    reachable,
    remote,
    external,
    onwire: {
      minimum: fields.onwireMinimum,
      maximum: fields.onwireMaximum,
      current: fields.onwireCurrent,
    },
    links,
  };
}
