import { quotingError } from "../config-error.ts";

const DSCP_MAX = 63;
/** The upper three bits of a code point hold its class, and the next two its drop precedence. */
const CLASS_STEP = 8;
const DROP_PRECEDENCE_STEP = 2;
const EXPEDITED_FORWARDING = 46;

/**
 * Reads a differentiated services code point as corosync 3.1.10 does: a name, or a number in C's syntax.
 * @throws LineError for an unknown name, or a number above 63
 */
export function parseDscp(key: string, text: string): number {
  const dscp = namedDscp(text) ?? integerInC(text);
  if (dscp !== null && dscp <= DSCP_MAX) return dscp;
  throw quotingError(
    "invalid-dscp",
    `${key} must be a number up to ${DSCP_MAX} or a DSCP name, but is "${text}"`,
    {
      key,
      value: text,
    },
  );
}

/** The class selectors of RFC 2474, assured forwarding of RFC 2597, and expedited forwarding of RFC 3246. */
function namedDscp(name: string): number | null {
  const { selector } = /^cs(?<selector>[0-7])$/.exec(name)?.groups ?? {};
  if (selector !== undefined) return CLASS_STEP * Number(selector);
  const { afClass, drop } = /^af(?<afClass>[1-4])(?<drop>[1-3])$/.exec(name)?.groups ?? {};
  if (afClass !== undefined) return CLASS_STEP * Number(afClass) + DROP_PRECEDENCE_STEP * Number(drop);
  return name === "ef" ? EXPEDITED_FORWARDING : null;
}

/** Parses a non-negative integer as `strtol` does with base 0: hexadecimal, octal or decimal. An empty text is 0. */
function integerInC(text: string): number | null {
  if (text === "" || /^-0+$/.test(text)) return 0;
  if (/^\+?0x[0-9a-f]+$/i.test(text)) return Number.parseInt(text, 16);
  if (/^\+?0[0-7]*$/.test(text)) return Number.parseInt(text, 8);
  return /^\+?[1-9][0-9]*$/.test(text) ? Number(text) : null;
}
