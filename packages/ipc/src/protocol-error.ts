/** The peer violated the carrier's protocol, so the connection cannot continue. */
export class ProtocolError extends Error {
  override readonly name = "ProtocolError";
}
