/** A warning about an outdated setting. */
export interface TotemWarning {
  readonly text: string;
  /** The key that it is about, or null. */
  readonly key: string | null;
}

/** The warnings, in the order in which the C daemon logs them (spec config 3.1). It does not have the last four. */
const WARNINGS = {
  membersIgnored: {
    text: "The member sections have no effect, because the file has a nodelist.",
    key: "totem.interface.0.member.0",
  },
  membersDeprecated: { text: "The member sections are obsolete.", key: "totem.interface.0.member.0" },
  nodeIdSet: {
    text: "totem.nodeid has no effect: the id comes from the nodelist, or from the node's address.",
    key: "totem.nodeid",
  },
  bindnetaddrIgnored: {
    text: "bindnetaddr has no effect: the address comes from the nodelist.",
    key: "totem.interface.0.bindnetaddr",
  },
  withoutNodelist: { text: "The file has no nodelist and is read as Corosync 2 reads it.", key: null },
  cipherUnset: {
    text: "Neither secauth nor crypto_cipher is set, so packets are encrypted with aes256, as in Corosync 2.",
    key: null,
  },
  hashUnset: {
    text: "Neither secauth nor crypto_hash is set, so packets are authenticated with sha1, as in Corosync 2.",
    key: null,
  },
  otherRings: {
    text: "Redundant rings are no longer supported: only the interface section of ring 0 is used.",
    key: null,
  },
} satisfies Record<string, TotemWarning>;

export type WarningKind = keyof typeof WARNINGS;

/** Returns the warnings of these kinds, in the order in which they are logged. */
export function totemWarnings(warnings: ReadonlySet<WarningKind>): readonly TotemWarning[] {
  const kinds = Object.keys(WARNINGS) as WarningKind[];
  const found = kinds.filter((kind) => warnings.has(kind)).map((kind) => WARNINGS[kind]);
  return found.length === 0
    ? []
    : [...found, { text: "Describe the nodes in a nodelist only; see corosync.conf(5).", key: null }];
}
