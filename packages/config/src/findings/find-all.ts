import { keyName } from "../catalogue/key-catalogue.ts";
import type { ConfigError, FilePosition } from "../config-error.ts";
import type { ConfigMap, ReadonlyConfigMap } from "../config-map.ts";
import type { Configuration } from "../evaluation/configuration.ts";
import type { ConfigEnvironment } from "../evaluation/environment.ts";
import { evaluate } from "../evaluation/evaluate.ts";
import { readTotem } from "../evaluation/totem/read-totem.ts";
import { totemWarnings } from "../evaluation/totem/totem-warnings.ts";
import type { ConfigurationFiles, SkippedFile } from "../parser/parse-configuration.ts";
import { byteOrderMarks } from "../warnings/byte-order-marks.ts";
import { hiddenLines } from "../warnings/hidden-lines.ts";
import { notableSettings, riskySettings } from "../warnings/risky-settings.ts";
import { weakKey } from "../warnings/weak-key.ts";
import { wrongHostName } from "../warnings/wrong-host-name.ts";
import { type ErrorContext, EXPLANATIONS, UNREADABLE_FILE } from "./explanations.ts";
import { type Finding, NO_LINE, type Severity, type StartFault } from "./finding.ts";
import { beforeComment, COMMENT_HINT, invisibleCharacterHint } from "./line-hints.ts";
import { lintKeys } from "./lint-keys.ts";
import { type Mark, markedPart } from "./marked-part.ts";
import { SourceLines } from "./source-lines.ts";

/** The maximum number of findings for one file. */
export const MAX_FINDINGS = 100;

type Location = Pick<Finding, "file" | "line" | "column" | "length" | "source">;

/**
 * Returns all findings about a configuration: syntax errors, evaluation errors, and warnings about keys.
 * @param map the parsed keys, without the lines that had errors; it is not modified
 * @param syntaxErrors the errors in those lines
 * @param startFaults additional messages that the daemon gives at startup
 */
export function findAll(
  files: ConfigurationFiles,
  map: ConfigMap,
  syntaxErrors: readonly ConfigError[],
  environment: ConfigEnvironment,
  startFaults: readonly StartFault[] = [],
): readonly Finding[] {
  const lastShown = syntaxErrors[MAX_FINDINGS - 1];
  const checker = new Checker(files, environment, lastShown?.details.position);
  const errors = syntaxErrors
    .slice(0, MAX_FINDINGS)
    .map((error) => checker.explain(checker.context(error, map)));
  if (lastShown !== undefined) return errors.map((finding) => checker.redact(finding));
  errors.push(...checker.evaluate(map, syntaxErrors));
  const atStartup = startFaults.map(({ position, ...fault }) => ({
    ...fault,
    ...checker.locate(position, "value"),
  }));
  const errorLines = new Set(errors.map(({ line }) => line));
  const lints = lintKeys(map)
    .map(({ mark, position, ...lint }) => ({
      ...lint,
      ...checker.locate(position ?? map.position(lint.key), mark),
    }))
    // An error on the same line already explains the `#`.
    .filter(({ reason, line }) => reason !== COMMENT_HINT || !errorLines.has(line))
    .take(MAX_FINDINGS);
  const marks = [...byteOrderMarks(map), ...hiddenLines(map)].map(
    (mark): Finding => ({ severity: "warning", ...mark, ...NO_LINE, key: null, suggestion: null }),
  );
  const skipped = (files.skipped ?? []).map(skippedFileFinding);
  const findings = [...errors, ...atStartup, ...marks, ...skipped, ...lints];
  return findings.slice(0, MAX_FINDINGS).map((finding) => checker.redact(finding));
}

/** Returns the finding for a configuration file that could not be read at all. */
export function unreadableFileFinding({ summary }: ConfigError, file: string): Finding {
  return {
    severity: "error",
    file,
    ...NO_LINE,
    key: null,
    text: summary,
    reason: UNREADABLE_FILE,
    suggestion: null,
  };
}

function skippedFileFinding({ path, reason }: SkippedFile): Finding {
  return {
    severity: "warning",
    file: path,
    ...NO_LINE,
    key: null,
    text: `skipped: ${reason}`,
    reason: "A skipped file grants no access. The daemon reads only the regular, readable files in uidgid.d.",
    suggestion: null,
  };
}

function positionOf(map: ReadonlyConfigMap, key: string | null | undefined): FilePosition | undefined {
  return typeof key === "string" ? map.position(key) : undefined;
}

/** Turns the errors and warnings of one set of files into findings. */
class Checker {
  readonly #lines: SourceLines;
  readonly #files: ConfigurationFiles;
  readonly #environment: ConfigEnvironment;

  /** @param last the position after which no line has a finding */
  constructor(files: ConfigurationFiles, environment: ConfigEnvironment, last?: FilePosition) {
    this.#files = files;
    this.#environment = environment;
    this.#lines = new SourceLines(files, last);
  }

  /** Evaluation stops at the first error, so it is repeated, each time with the last error taken out of the map. */
  evaluate(parsed: ConfigMap, syntaxErrors: readonly ConfigError[]): readonly Finding[] {
    const map = parsed.copy();
    // What the file has but the map lacks: lines that could not be parsed, such as `nodelist.node.id 1`, and keys that
    // `recover` has removed. An error that their absence may have caused is not reported.
    const leftOut = syntaxErrors.map(
      ({ details }) => `${details.section}.${this.#lines.line(details.position).trim()}`,
    );
    const findings: Finding[] = [];
    const seen = new Set<string>();
    while (findings.length < MAX_FINDINGS) {
      const { configuration, error } = evaluate(map.copy(), this.#environment);
      if (error === null) return [...findings, ...this.#warnings(map, configuration)];
      const { dependsOn = [], recover } = EXPLANATIONS[error.code];
      const mayBeConsequence = leftOut.some((text) => dependsOn.some((name) => text.includes(name)));
      if (mayBeConsequence) break;
      // If an error repeats, `recover` has not removed its cause, and no later error can be reached.
      const identity = `${error.details.key} ${error.summary}`;
      if (seen.has(identity)) break;
      seen.add(identity);
      const context = this.context(error, map);
      findings.push(this.explain(context));
      if (recover === undefined) break;
      recover(map, context);
      if (context.shownKey !== undefined && map.get(context.shownKey) === undefined)
        leftOut.push(context.shownKey);
    }
    return findings;
  }

  context(error: ConfigError, map: ConfigMap): ErrorContext {
    const { details } = error;
    // A syntax error has its own line. For the others, the first key that the file has is shown.
    const keys = [details.key, ...(details.relatedKeys ?? [])];
    const shownKey = details.position ? undefined : keys.find((key) => positionOf(map, key) !== undefined);
    const source = this.#lines.line(details.position ?? positionOf(map, shownKey));
    return {
      ...details,
      map,
      environment: this.#environment,
      code: error.code,
      summary: error.summary,
      name: keyName(details.key ?? ""),
      shownKey,
      source,
    };
  }

  explain(context: ErrorContext): Finding {
    const { code, summary, map, position, shownKey, source } = context;
    const { mark = "value", reason, suggestion } = EXPLANATIONS[code];
    const value = source.slice(source.indexOf(":") + 1);
    const withoutComment = mark === "value" ? beforeComment(value) : null;
    const reasons = [
      typeof reason === "string" ? reason : reason(context),
      withoutComment === null ? null : COMMENT_HINT,
      code === "nul-byte" ? null : invisibleCharacterHint(source),
    ];
    return {
      severity: "error",
      ...this.locate(position ?? positionOf(map, shownKey), mark),
      key: shownKey ?? null,
      text: summary,
      reason: reasons.filter((one) => one !== null).join(" "),
      suggestion: suggestion?.(context) ?? withoutComment,
    };
  }

  locate(position: FilePosition | undefined, mark: Mark): Location {
    if (position === undefined) return { file: this.#files.main.path, ...NO_LINE };
    const source = this.#lines.line(position);
    return { ...position, ...markedPart(source, mark), source };
  }

  /** Messages quote lines, so secrets must be hidden in them too. */
  redact(finding: Finding): Finding {
    const { file, line, key, text, reason, suggestion } = finding;
    const position = line === null ? undefined : { file, line };
    const redacted = (one: string) => this.#lines.redact(position, one);
    return {
      ...finding,
      key: key === null ? null : redacted(key),
      text: redacted(text),
      reason: redacted(reason),
      suggestion: suggestion === null ? null : redacted(suggestion),
    };
  }

  #warnings(map: ConfigMap, { cmap, system }: Configuration): readonly Finding[] {
    // A configuration has only the texts of these warnings. Reading totem again gives their keys too.
    const { draft, crypto } = readTotem(map.copy(), this.#environment, system.stateDirectory);
    const reason = "Since Corosync 3, the nodelist replaces bindnetaddr, member sections and totem.nodeid.";
    const outdated = totemWarnings(draft.warnings).map((warning) => ({ ...warning, reason }));
    const warnings = [
      ...outdated,
      ...weakKey(draft, crypto),
      ...riskySettings(cmap),
      ...wrongHostName(map, this.#environment),
    ];
    const finding = (severity: Severity, warning: Pick<Finding, "key" | "text" | "reason">): Finding => ({
      severity,
      ...this.locate(positionOf(map, warning.key), "line"),
      ...warning,
      suggestion: null,
    });
    return [
      ...warnings.map((warning) => finding("warning", warning)),
      ...notableSettings(cmap).map((note) => finding("note", note)),
    ];
  }
}
