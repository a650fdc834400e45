import { ByteSpan, bytes, CodecError, type Struct, struct, u32 } from "@corosync/codec";

// The messages about a quorum device's extra information, which C Corosync has since 3.2 (spec
// services-quorum-cmap-cfg 3.15). Sizes include the header.

/** A node's extra information has at most this many bytes. */
export const EXTRA_INFORMATION_MAX_BYTES = 4096;

type WithInformation<T> = Omit<T, "length"> & { readonly information: Uint8Array };

/** A message whose fixed part has the length of the information that follows. */
export interface InformationLayout<T> {
  /** Returns the message with a header of zeros. */
  encode(value: T): Uint8Array;
  /** The information in the result is a copy. @throws CodecError */
  decode(message: Uint8Array): T;
  /** Like `decode`. */
  decodeSpan(message: ByteSpan): T;
}

/** @param at the offset of the information. It can lie in the padding at the end of `head`, which then follows it. */
function withInformation<T extends { length: number }>(
  head: Struct<T>,
  at: number,
): InformationLayout<WithInformation<T>> {
  const decodeSpan = (message: ByteSpan): WithInformation<T> => {
    const { length, ...fields } = head.decodeSpan(message);
    if (length > EXTRA_INFORMATION_MAX_BYTES)
      throw new CodecError(
        head.name,
        "length",
        `must be at most ${EXTRA_INFORMATION_MAX_BYTES}, but is ${length}`,
      );
    if (at + length > message.length)
      throw new CodecError(
        head.name,
        "length",
        `${length} bytes do not fit in a message of ${message.length} bytes`,
      );
    return { ...fields, information: message.copy(at, at + length) };
  };
  return {
    encode(value) {
      const { length } = value.information;
      const message = head.encode({ ...value, length } as unknown as T, length);
      message.set(value.information, at);
      return message;
    },
    decode: (message) => decodeSpan(new ByteSpan(message)),
    decodeSpan,
  };
}

/** The message on the ring with a node's information. No bytes mean that the node has none. */
export const extraInformationMessage = withInformation(
  struct("qdevice_extra_info", 24, { nodeId: [16, u32], length: [20, u32] }),
  24,
);

/** Sets the information of the node that gets the request. */
export const setExtraInformationRequest = withInformation(
  struct("votequorum set_qdevice_extra_info", 24, { length: [16, u32] }),
  20,
);

/** Asks for the information of a node. */
export const getExtraInformationRequest = struct("votequorum get_qdevice_extra_info", 24, {
  nodeId: [16, u32],
});

/** The answer to that request. libvotequorum reads the length even if the header reports an error. */
export const extraInformationResponse = withInformation(
  struct("votequorum get_qdevice_extra_info response", 32, { length: [24, u32] }),
  28,
);

/** The event with a node's information. */
export const extraInformationEvent = withInformation(
  struct("votequorum extra info event", 48, {
    context: [24, bytes(8)],
    nodeId: [32, u32],
    length: [40, u32],
  }),
  48,
);
