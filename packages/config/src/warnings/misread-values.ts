// Values that the daemon accepts, but does not read as their author meant them. `secauth: On` is an example: it means
// "off". A daemon must read these values as C Corosync does, because both can be in one ring with the same file. So
// they are reported, and neither corrected nor refused.
import { isInQuotes } from "@corosync/support";
import { catalogueKey, filePath } from "../catalogue/key-catalogue.ts";
import type { FilePosition } from "../config-error.ts";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { cipherSuite } from "../evaluation/totem/crypto-settings.ts";
import { beforeComment, COMMENT_HINT } from "../findings/line-hints.ts";
import { meantChoice } from "../findings/meant-value.ts";
import { hiddenCharacter } from "../hidden-character.ts";
import { HIDDEN, KEY_CHARACTERS_MIN } from "../misplaced-key.ts";

/** The maximum number of values that are logged for one file. */
const LOGGED_MAX = 32;

/** Keys that take a fixed set of values, which neither the parser nor evaluation checks. */
const UNCHECKED_CHOICES = new Set([
  "totem.secauth",
  "totem.clear_node_high_bit",
  "totem.block_unlisted_ips",
  "totem.trust_port_unreachable",
  "totem.cancel_token_hold_on_retransmit",
  "totem.interface.broadcast",
  "system.accept_remote_config",
]);
const RECOVERY_KEY = /^resources\.(system|process)\..+\.recovery$/;
const RECOVERIES: readonly string[] = ["watchdog", "quit", "reboot", "shutdown", "none"];

/** Keys in whose values quotes can be intended: the commands of qdevice's heuristics, and the settings of services. */
const MAY_HAVE_QUOTES = /^(quorum\.device\.heuristics\.exec_|service\.(?!name$))/;

/** A value that is not read as it seems. `subject` and `problem` together are a sentence. */
export interface MisreadValue {
  readonly subject: string;
  readonly problem: string;
  readonly reason: string;
  readonly suggestion: string | null;
}

type LocatedValue = MisreadValue & { readonly key: string; readonly position: FilePosition };

/** Returns the ways in which the value of a key is misread. Only the values of a few public keys are quoted. */
export function misreadValues(map: ReadonlyConfigMap, key: string): readonly MisreadValue[] {
  const value = map.string(key);
  if (value === undefined) return [];
  const found = [ignoredChoice(map, key, value), shortenedList(key, value), ...strayText(key, value)];
  return found.filter((one) => one !== null);
}

/**
 * Returns the misread values of `service` sections that the map does not have, because a later section sets the same
 * key. The position is that of the section's name.
 */
export function* misreadServiceValues(map: ReadonlyConfigMap): Generator<LocatedValue> {
  for (const { name, settings, position } of map.services) {
    for (const [setting, value] of new Map(settings).set("name", name)) {
      const key = `service.${setting}`;
      if (map.string(key) !== value) for (const one of strayText(key, value)) yield { ...one, key, position };
    }
  }
}

/** Returns the messages about misread values that the daemon logs, at its start and after each reload. */
export function misreadValueMessages(map: ReadonlyConfigMap): readonly string[] {
  const ofKeys = map.keys().flatMap((key) => {
    const position = map.position(key);
    return position === undefined ? [] : misreadValues(map, key).map((one) => ({ ...one, position }));
  });
  const messages = [...ofKeys, ...misreadServiceValues(map)].map(
    ({ subject, position, problem, reason }) =>
      `${subject.replace(/^the/, "The")} (${position.file}:${position.line}) ${problem}. ${reason}`,
  );
  if (messages.length <= LOGGED_MAX) return messages;
  const more = `${messages.length - LOGGED_MAX} more values are misread. Run "corosync -t --explain" to see them.`;
  return [...messages.slice(0, LOGGED_MAX), more];
}

function ignoredChoice(map: ReadonlyConfigMap, key: string, value: string): MisreadValue | null {
  const path = filePath(key);
  const entry = UNCHECKED_CHOICES.has(path) ? catalogueKey(path) : undefined;
  const choices = RECOVERY_KEY.test(key) ? RECOVERIES : entry?.choices;
  if (choices === undefined || choices.includes(value)) return null;
  // The default of secauth depends on the form of the file.
  const secauth = () => (cipherSuite(map).secauth ? "on" : "off");
  const used = key === "totem.secauth" ? secauth() : (entry?.fallback ?? "none");
  const bare = unquoted(beforeComment(value) ?? value).trim();
  return {
    subject: key,
    problem: `must be one of ${choices.join(", ")}, but is "${value.length < KEY_CHARACTERS_MIN ? value : HIDDEN}"`,
    reason: `The default is used instead: ${used}.`,
    suggestion: choices.includes(bare) ? bare : meantChoice(bare, choices),
  };
}

/** The list of tie breakers ends at the first character that is neither a digit nor a blank, such as a comma. */
function shortenedList(key: string, value: string): MisreadValue | null {
  if (key !== "quorum.auto_tie_breaker_node") return null;
  const read = /^(\d+(?:[ \t]+\d+)*)[ \t]*[^\d \t#]/.exec(value)?.[1];
  if (read === undefined) return null;
  const problem = `is read as "${read}", and the rest is ignored`;
  return {
    subject: `the value of ${key}`,
    problem,
    reason: "Separate the node ids with spaces.",
    suggestion: null,
  };
}

/** Finds comments, quotes and invisible characters, which all become part of a value. */
function* strayText(key: string, value: string): Generator<MisreadValue> {
  const subject = `the value of ${key}`;
  const uncommented = beforeComment(value);
  if (uncommented !== null)
    yield { subject, problem: "includes the text after #", reason: COMMENT_HINT, suggestion: uncommented };
  // A key may consist of any bytes.
  const character = hiddenCharacter(key === "totem.key" ? value.replaceAll("\ufffd", "") : value);
  if (character !== null) {
    const reason = "The character is part of the value. Retype the line.";
    yield { subject, problem: `contains ${character}`, reason, suggestion: null };
  }
  if (isInQuotes(uncommented ?? value) && !MAY_HAVE_QUOTES.test(key)) {
    const reason = "corosync.conf has no quoting, so the quotes are part of the value.";
    const suggestion = key === "totem.key" ? null : unquoted(uncommented ?? value);
    yield { subject, problem: "is in quotes", reason, suggestion };
  }
}

function unquoted(value: string): string {
  return isInQuotes(value) ? value.slice(1, -1) : value;
}
