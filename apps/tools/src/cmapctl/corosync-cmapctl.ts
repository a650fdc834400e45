import { type Cluster, type CmapClient, CsError, type CsErrorName } from "@corosync/client";
import { MAX_VALUE_BYTES } from "@corosync/icmap/internal";
import { getopt, strerror, UTF16_HINT } from "@corosync/support";
import { MAX_CONFIG_FILE_BYTES } from "@corosync/support/defaults";
import { InputTooLargeError } from "@corosync/support/system";
import { attempt, cannotConnect } from "../daemon-call.ts";
import { errorLine, jsonLine, SUCCESS_JSON, ToolFailure } from "../tool-failure.ts";
import { type Action, type CmapctlCommand, readCommand, SYNTAX, USAGE } from "./options.ts";
import { settingsIn } from "./settings-file.ts";
import { readNumber, typeNamed, ValueError } from "./value-input.ts";
import { jsonValue, keyLine } from "./value-output.ts";

/** Actions that print no keys by themselves. */
const CHANGES: readonly Action[] = ["set", "delete", "deletePrefix", "load", "clear"];

/** The program's input and output, which tests replace. */
export interface CmapctlIo {
  stdout(bytes: Uint8Array): void;
  stderr(text: string): void;
  /** @throws CsError when the executive cannot be reached */
  connect(): Promise<Cluster>;
  /** @throws the system's error */
  readFile(path: string, maxBytes: number): Promise<Uint8Array>;
  /** All of standard input. */
  readStdin(maxBytes: number): Promise<Uint8Array>;
  /** Returns a signal that aborts on an input line that begins with `q`, or at the end of standard input. */
  quit(): AbortSignal;
}

/**
 * corosync-cmapctl: shows, changes and tracks keys of the configuration map (spec config 12.2).
 * @param args the command line after the program's name
 * @returns the exit code
 */
export async function runCmapctl(args: readonly string[], io: CmapctlIo): Promise<number> {
  const line = getopt("corosync-cmapctl", args, SYNTAX);
  try {
    const command = readCommand(line);
    if (command !== "usage") return await perform(command, io);
    io.stdout(Buffer.from(USAGE));
    return 0;
  } catch (error) {
    if (!(error instanceof ToolFailure)) throw error;
    if (error.message !== "") io.stderr(errorLine(error.message));
    if (line.options.some(({ option }) => option === "json")) io.stdout(Buffer.from(error.json));
    return error.exitCode;
  }
}

async function perform(command: CmapctlCommand, io: CmapctlIo): Promise<number> {
  const cluster = await attempt(() => io.connect(), cannotConnect);
  try {
    const map = command.map === "icmap" ? cluster.cmap : cluster.cmap.statistics;
    await new Cmapctl(map, command, io).run();
    return 0;
  } finally {
    await cluster.close();
  }
}

class Cmapctl {
  /** The first error of a deletion that failed without stopping the command. */
  #deleteError: CsErrorName | null = null;

  constructor(
    readonly map: CmapClient,
    readonly command: CmapctlCommand,
    readonly io: CmapctlIo,
  ) {}

  async run(): Promise<void> {
    await this.#act();
    const { action, json } = this.command;
    if (!json || !CHANGES.includes(action)) return;
    // Without --json the tool exits with 0 here, as in C.
    if (this.#deleteError !== null) throw new ToolFailure("", this.#deleteError);
    this.io.stdout(Buffer.from(SUCCESS_JSON));
  }

  async #act(): Promise<void> {
    const { action, args, argument } = this.command;
    switch (action) {
      case "list":
        return this.#list(args);
      case "get":
        for (const key of args) await this.#get(key);
        return;
      case "set":
        if (args.length < 3) throw invalid("-s needs a key, a type and a value");
        return this.#set(args[0]!, args[1]!, args[2]!);
      case "delete":
        for (const key of args) await this.#delete(key);
        return;
      case "deletePrefix":
        for (const prefix of args) await this.#deletePrefix(prefix);
        return;
      case "load":
        return this.#load(argument);
      case "clear":
        return this.#set(`stats.clear.${argument}`, "u32", "1");
      default:
        return this.#track(args, action === "trackPrefix");
    }
  }

  async #list(prefixes: readonly string[]): Promise<void> {
    let found = prefixes.length === 0;
    for (const prefix of prefixes.length === 0 ? [""] : prefixes) {
      for await (const [key, value] of this.map.entries(prefix)) {
        found = true;
        this.io.stdout(keyLine(key, value, this.command));
      }
    }
    // The C tool prints nothing when no key matches.
    if (!found) throw new ToolFailure("", "CS_ERR_NOT_EXIST");
  }

  async #get(key: string): Promise<void> {
    const value = await request(`Cannot read ${key}`, () => this.map.get(key));
    this.io.stdout(keyLine(key, value, this.command));
  }

  async #set(key: string, typeName: string, given: string | Uint8Array): Promise<void> {
    const type = typeNamed(typeName);
    if (type === undefined) throw invalid(`Unknown value type "${typeName}". Use -h to list the types.`);
    const what = `Cannot set ${key}`;
    if (type === "str") {
      await request(what, () => this.map.set(key, type, given));
      return;
    }
    const text = typeof given === "string" ? given : new TextDecoder().decode(given);
    if (type === "bin") {
      const bytes = await this.#inputFile(text);
      await request(what, () => {
        // libcmap refuses empty data too, because it is passed a null pointer.
        if (bytes.length === 0) throw new CsError("CS_ERR_INVALID_PARAM", "cmap set");
        return this.map.set(key, type, bytes);
      });
      return;
    }
    try {
      const number = readNumber(text, type);
      await request(what, () => this.map.set(key, type, number as never));
    } catch (error) {
      if (error instanceof ValueError) throw invalid(error.message);
      throw error;
    }
  }

  async #inputFile(path: string): Promise<Uint8Array> {
    try {
      return path === "-"
        ? await this.io.readStdin(MAX_VALUE_BYTES)
        : await this.io.readFile(path, MAX_VALUE_BYTES);
    } catch (error) {
      throw invalid(`Cannot read ${path}: ${strerror(error)}`);
    }
  }

  async #delete(key: string): Promise<void> {
    await request(`Cannot delete ${key}`, () => this.map.delete(key));
  }

  /** Deletes a key. On failure, it reports the key and continues. */
  async #tryDelete(key: string): Promise<void> {
    try {
      await this.#delete(key);
    } catch (error) {
      if (!(error instanceof ToolFailure)) throw error;
      this.io.stderr(errorLine(error.message));
      if (this.command.json) this.io.stdout(Buffer.from(jsonLine({ key, error: error.code })));
      this.#deleteError ??= error.code;
    }
  }

  async #deletePrefix(prefix: string): Promise<void> {
    for await (const { key } of this.map.keys(prefix)) await this.#tryDelete(key);
  }

  async #load(path: string): Promise<void> {
    let content: Uint8Array;
    try {
      content = await this.io.readFile(path, MAX_CONFIG_FILE_BYTES);
    } catch (error) {
      const failure = invalid(`Cannot read ${path}: ${strerror(error)}`);
      if (this.command.json || error instanceof InputTooLargeError) throw failure;
      // The C program exits with 0 despite the error.
      this.io.stderr(errorLine(failure.message));
      return;
    }
    if (content.includes(0)) throw invalid(`${path} contains a NUL byte. ${UTF16_HINT}.`);
    for (const { key, type, value, warning } of settingsIn(content)) {
      if (warning !== null) this.io.stderr(errorLine(`${path}: ${warning}.`));
      if (key.startsWith("^^")) await this.#deletePrefix(key.slice(2));
      else if (key.startsWith("^")) await this.#tryDelete(key.slice(1));
      else if (type === undefined || value === undefined)
        throw invalid(`The line for ${key} is incomplete. Write it as KEY TYPE VALUE.`);
      else await this.#set(key, type, value);
    }
  }

  async #track(keys: readonly string[], prefix: boolean): Promise<void> {
    const what = `Cannot track ${keys.join(", ")}`;
    const tracking = await request(what, () => this.map.track(keys, { prefix }));
    if (!this.command.json) this.io.stdout(Buffer.from('Type "q" to finish\n'));
    const signal = this.io.quit();
    try {
      for await (const event of tracking.events({ signal })) if ("key" in event) this.#changed(event);
    } catch (error) {
      if (error instanceof CsError) this.#trackingEnded(error);
      else if (!signal.aborted) throw error;
    } finally {
      await tracking.close();
    }
  }

  /** Reports that tracking has failed. Without `--json` the exit code is still 0, as in C. */
  #trackingEnded({ code }: CsError): void {
    const failure = new ToolFailure(`Tracking of the keys has ended: ${code}`, code);
    if (this.command.json) throw failure;
    this.io.stderr(errorLine(failure.message));
  }

  #changed({ type, key, value, previous }: Change): void {
    const shown = value ?? previous;
    if (shown === null) return;
    const event = type === "add" ? "create" : type;
    if (this.command.json) {
      this.io.stdout(Buffer.from(jsonLine({ event, key, ...jsonValue(shown) })));
      return;
    }
    this.io.stdout(Buffer.from(`${event}> `));
    this.io.stdout(keyLine(key, shown, this.command));
  }
}

/** @throws ToolFailure that begins with `what`, and has the error's code and advice */
function request<T>(what: string, call: () => Promise<T>): Promise<T> {
  return attempt(call, ({ code, message }) => `${what}: ${message.slice(message.indexOf(code))}`);
}

/** An error for input that cannot be used. */
function invalid(message: string): ToolFailure {
  return new ToolFailure(message, "CS_ERR_INVALID_PARAM");
}

type Tracking = Awaited<ReturnType<CmapClient["track"]>>;
type Change = Extract<Tracking extends AsyncIterable<infer E> ? E : never, { readonly key: string }>;
