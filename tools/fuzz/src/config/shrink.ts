import { minimize } from "@corosync/simulator/minimize";

/**
 * Shrinks a file by removing lines for as long as it still shows the fault.
 * @param fails whether a file still shows the fault
 */
export async function shrunk(
  file: Uint8Array,
  fails: (candidate: Uint8Array) => Promise<boolean>,
): Promise<Uint8Array> {
  // Latin-1 maps every byte to one character.
  const lines = Buffer.from(file)
    .toString("latin1")
    .split(/(?<=\n)/);
  const joined = (some: readonly string[]) => new Uint8Array(Buffer.from(some.join(""), "latin1"));
  return joined(await minimize(lines, (some) => fails(joined(some))));
}
