const DSCP_MAX = 63;

/**
 * Returns IPv4's type of service, or IPv6's traffic class, for a differentiated services code point (RFC 2474).
 * @param canMark whether the sockets can set that field, which Node's own cannot
 * @throws RangeError if the code point is invalid, or would have no effect
 */
export function trafficClassOf(dscp: number, canMark: boolean): number {
  if (!Number.isInteger(dscp) || dscp < 0 || dscp > DSCP_MAX)
    throw new RangeError(`dscp must be an integer between 0 and ${DSCP_MAX}, but is ${dscp}`);
  if (dscp !== 0 && !canMark)
    throw new RangeError("dscp needs @corosync/native, because Node's own sockets cannot set it");
  return dscp << 2;
}
