import type { ReadonlyConfigMap } from "../config-map.ts";
import type { Finding } from "../findings/finding.ts";

/** Returns a warning for each file that begins with a byte order mark. */
export function byteOrderMarks(map: ReadonlyConfigMap): readonly Pick<Finding, "file" | "text" | "reason">[] {
  return map.markedFiles.map((file) => ({
    file,
    text: `${file} begins with a byte order mark, which C Corosync refuses`,
    reason: "This daemon ignores the mark. Save the file as UTF-8 without a byte order mark.",
  }));
}

/** Returns the same warnings as lines for the log. */
export function byteOrderMarkWarnings(map: ReadonlyConfigMap): readonly string[] {
  return byteOrderMarks(map).map(({ text, reason }) => `${text}. ${reason}`);
}
