import type { ConfigMap, Configuration } from "@corosync/config";
import {
  ASSUMED_FILES,
  catalogueKey,
  changedKeys,
  cipherSuite,
  evaluate,
  filePath,
  hostEnvironment,
  NodeReload,
  unencryptedRing,
} from "@corosync/config/internal";
import { Icmap } from "@corosync/icmap";
import type { Asked } from "./ask-daemon.ts";
import type { FileEvidence } from "./evidence.ts";
import { output } from "./host-evidence.ts";

type RunningKeys = NonNullable<Asked["keys"]>;

/** Our daemon also compares the other sections, because it still has the file that it loaded. */
const COMPARED = /^(nodelist|totem|quorum|logging|system)\./;
/** The key is secret, and the others do not come from the file. */
const NOT_COMPARED = /^(totem\.key|quorum\.cancel_wait_for_all|nodelist\.local_node_pos)$/;

/**
 * Compares the file with the daemon's map.
 * @param isC whether to plan a reload in the daemon's place. Our daemon does that itself, for its report.
 */
export async function compareFile(
  { cmap, links, transport, crypto }: Configuration,
  keys: RunningKeys,
  isC: boolean,
): Promise<Pick<FileEvidence, "notLoaded" | "restartKeys" | "refusal" | "unencrypted">> {
  const loaded = withRunningValues(cmap.copy(), keys);
  const notLoaded = changedKeys(loaded, cmap);
  // A cipher that the file does not choose is the default of C Corosync 3.2.
  const isEncryptedByDefault = crypto.cipher !== cipherSuite(cmap).cipher;
  const risk = isEncryptedByDefault ? null : unencryptedRing({ cmap: loaded, links, transport });
  const compared = { notLoaded, ...(risk && { unencrypted: `${risk.text}. ${risk.reason}` }) };
  if (!isC || notLoaded.length === 0) return compared;
  const environmentOf = async (map: ConfigMap) => ({ ...(await hostEnvironment(map, {})), ...ASSUMED_FILES });
  const running = evaluate(loaded, await environmentOf(loaded)).configuration;
  if (running === null) return compared;
  const reload = new NodeReload(new Icmap(), running, {
    prepare: () => ({ apply: () => [] }),
    log: () => undefined,
  });
  const file = cmap.copy();
  const plan = reload.preview(file, await environmentOf(file));
  if (plan.configuration !== null) return { ...compared, restartKeys: plan.fixed };
  return { ...compared, refusal: { error: plan.error, remedy: plan.remedy } };
}

/** Asks corosync-qdevice for its qnetd, which no reload changes. */
export async function compareQnetd({ cmap }: Configuration, unknown: string[]) {
  if (cmap.string("quorum.device.model") !== "net") return null;
  const written = `${cmap.string("quorum.device.net.host")}:${Number(cmap.string("quorum.device.net.port") ?? 5403)}`;
  const inUse = (await output("corosync-qdevice-tool", ["-s"]))?.match(/^QNetd host:\s+(\S+)/m)?.[1];
  if (inUse === undefined)
    unknown.push("which qnetd server this node uses: corosync-qdevice-tool did not report a server");
  return inUse === undefined ? null : { qnetd: { written, inUse } };
}

/** Turns the keys of the file into those of the file that the daemon has loaded, as far as its map shows them. */
function withRunningValues(map: ConfigMap, keys: RunningKeys): ConfigMap {
  const isCompared = (key: string) => COMPARED.test(key) && !NOT_COMPARED.test(key);
  for (const key of map.keys())
    if (!keys.has(key) && (isCompared(key) || key.startsWith("uidgid.config."))) map.delete(key);
  for (const [key, value] of keys) {
    const type = catalogueKey(filePath(key))?.type ?? "str";
    // Before 3.1.10, C keeps the text of this key, such as "af41", and does not use it.
    if (!isCompared(key) || (key === "totem.ip_dscp" && typeof value === "string")) continue;
    const isDerived = map.get(key) !== undefined && map.position(key) === undefined;
    // C has our own numeric keys as text, and a client may have written anything.
    if (type === "str" || !/^-?\d+$/.test(`${value}`)) map.setString(key, `${value}`);
    else if (type === "u64") map.setU64(key, BigInt(value));
    else map.setNumber(key, type, Number(value));
    // A key without a position would count as derived, and its removal from the file would go unnoticed.
    if (!isDerived) map.set(key, map.get(key)!, { file: "cmap", line: 1 });
  }
  return map;
}
