/**
 * Whether a command-line option takes an argument, as in getopt(3). An optional argument must be attached to its
 * option, as in `-v2` or `--level=2`.
 */
export type OptionArgument = "none" | "required" | "optional";

export interface LongOption {
  /** The name of the long option, without the two leading hyphens. */
  readonly name: string;
  readonly argument: OptionArgument;
  /** The name of the option in the result: usually the short option's letter. */
  readonly result: string;
}

export interface OptionSyntax {
  /**
   * The short options in getopt's syntax: letters, each optionally followed by `:` (argument) or `::` (optional
   * argument).
   */
  readonly short: string;
  readonly long?: readonly LongOption[];
  /**
   * Arguments such as `--help` that are recognized as options only if they match exactly. Use this field instead of
   * `long` for a program whose C counterpart has no long options. As with plain getopt, any other `--word` is reported
   * as the invalid option `-`.
   */
  readonly words?: readonly string[];
}

/** One parsed option with its argument, or the error message for an invalid option. */
export type FoundOption =
  | { readonly option: string; readonly argument: string | null; readonly error: null }
  | { readonly option: null; readonly argument: null; readonly error: string };

export interface CommandLine {
  /** The options and errors in command-line order, so that a program can act on each in turn. */
  readonly options: readonly FoundOption[];
  /** The arguments that are not options. */
  readonly operands: readonly string[];
}

/**
 * Parses a command line like glibc's getopt_long, with the same error messages. It supports bundled short options,
 * abbreviated long options, attached or separate option arguments, operands between options, and `--` to end the
 * options.
 * @param program the name that begins each error
 */
export function getopt(program: string, args: readonly string[], syntax: OptionSyntax): CommandLine {
  const options: FoundOption[] = [];
  const operands: string[] = [];
  const rest = [...args];
  for (let arg = rest.shift(); arg !== undefined; arg = rest.shift()) {
    if (arg === "--") {
      operands.push(...rest);
      break;
    }
    if (syntax.words?.includes(arg)) {
      options.push({ option: arg, argument: null, error: null });
    } else if (arg.startsWith("--") && syntax.words === undefined) {
      options.push(longOption(program, arg.slice(2), rest, syntax.long ?? []));
    } else if (arg.startsWith("-") && arg !== "-") {
      options.push(...shortOptions(program, arg.slice(1), rest, syntax.short));
    } else {
      operands.push(arg);
    }
  }
  return { options, operands };
}

/** @param rest the arguments that follow; an option's argument is taken from them */
function shortOptions(program: string, cluster: string, rest: string[], short: string): FoundOption[] {
  const found: FoundOption[] = [];
  const letters = [...cluster];
  for (let letter = letters.shift(); letter !== undefined; letter = letters.shift()) {
    const kind = shortArgument(letter, short);
    if (kind === null) {
      found.push(failed(`${program}: invalid option -- '${letter}'`));
      continue;
    }
    if (kind === "none") {
      found.push({ option: letter, argument: null, error: null });
      continue;
    }
    const attached = letters.length > 0 ? letters.join("") : undefined;
    const argument = attached ?? (kind === "required" ? rest.shift() : null);
    found.push(
      argument === undefined
        ? failed(`${program}: option requires an argument -- '${letter}'`)
        : { option: letter, argument, error: null },
    );
    break;
  }
  return found;
}

/** Returns the kind of argument that an option takes, or null if the letter is not an option. */
function shortArgument(letter: string, short: string): OptionArgument | null {
  const at = ":;".includes(letter) ? -1 : short.indexOf(letter);
  if (at === -1) return null;
  if (short.startsWith("::", at + 1)) return "optional";
  return short[at + 1] === ":" ? "required" : "none";
}

function longOption(program: string, arg: string, rest: string[], known: readonly LongOption[]): FoundOption {
  const equals = arg.indexOf("=");
  const name = equals === -1 ? arg : arg.slice(0, equals);
  const value = equals === -1 ? null : arg.slice(equals + 1);
  const matches = matchingOptions(name, known);
  const match = matches[0];
  if (match === undefined) return failed(`${program}: unrecognized option '--${arg}'`);
  if (matches.length > 1) {
    const possibilities = matches.map((option) => ` '--${option.name}'`).join("");
    return failed(`${program}: option '--${arg}' is ambiguous; possibilities:${possibilities}`);
  }
  if (match.argument === "none" && value !== null) {
    return failed(`${program}: option '--${match.name}' doesn't allow an argument`);
  }
  const argument = match.argument === "required" ? (value ?? rest.shift()) : value;
  if (argument === undefined) return failed(`${program}: option '--${match.name}' requires an argument`);
  return { option: match.result, argument, error: null };
}

/** Returns one option if the name is exact or unambiguous, and otherwise all candidates. */
function matchingOptions(name: string, known: readonly LongOption[]): readonly LongOption[] {
  const exact = known.find((option) => option.name === name);
  if (exact !== undefined) return [exact];
  const candidates = known.filter((option) => option.name.startsWith(name));
  const first = candidates[0];
  const differ = candidates.some(
    ({ argument, result }) => argument !== first?.argument || result !== first.result,
  );
  return differ ? candidates : candidates.slice(0, 1);
}

function failed(error: string): FoundOption {
  return { option: null, argument: null, error };
}
