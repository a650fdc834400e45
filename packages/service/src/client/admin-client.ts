import type { ServiceConnector } from "@corosync/engine";
import { responseError } from "@corosync/engine/internal";
import { CsError } from "@corosync/ipc";
import { CS_OK, csErrorCode } from "@corosync/ipc/internal";
import * as v from "valibot";
import { STRING_CHARACTERS_MAX } from "../node-library.ts";
import {
  ADMIN_REQUEST,
  type AdminRequest,
  type Exported,
  exportedSchema,
  type Forecast,
  forecastSchema,
  formatOf,
  type Journals,
  journalsSchema,
  type Restored,
  restoredSchema,
  type TimeReset,
  timeResetSchema,
} from "../protocol/admin-requests.ts";
import { decompress } from "../protocol/compression.ts";
import { piecesOf } from "../protocol/transfer-lines.ts";
import { SliceReader } from "../values/slice-reader.ts";
import { type Backup, writeBackup } from "./backup-file.ts";
import { encodeCall, textOf } from "./call-codec.ts";

const OPERATION = "corosync-service";
const OLD_NODE = "The node runs a release that does not know this request. Upgrade the node.";

/** Is told how much of a transfer is done, in characters. `total` is 0 while it is not known. */
type Progress = (done: number, total: number) => void;

interface ExportOptions {
  /** Take this node's copy as it is, even if the service is waiting. */
  readonly isLocal?: boolean;
  readonly progress?: Progress;
}

interface RestoreOptions {
  /** Allows the backup to replace a state on which commands have run. */
  readonly replacesData?: boolean;
  readonly progress?: Progress;
}

/**
 * Reads, restores and forces a defined service without the service's code. Call one method at a time. A method rejects
 * with a `CsError` whose code is one of `ADMIN_CODES`, and whose `cause` is the node's explanation.
 */
export class AdminClient {
  constructor(
    readonly name: string,
    readonly connector: ServiceConnector,
  ) {}

  /** Resolves when the node has begun to serialize the state. The result's `bytes` then yields the file's contents. */
  async backup(options: ExportOptions = {}): Promise<Exported & { bytes: AsyncIterable<Uint8Array> }> {
    const exported = await this.#export(null, options);
    return { ...exported, bytes: writeBackup(this.name, exported.head, this.#lines(exported, options)) };
  }

  /** Returns the part of the state that `path` names; see `valueAt`. */
  async show(path: readonly string[], options: ExportOptions = {}): Promise<unknown> {
    const reader = new SliceReader();
    for await (const line of this.#lines(await this.#export([...path], options), options))
      reader.read(decompress(line, STRING_CHARACTERS_MAX));
    return reader.finish();
  }

  async restore({ head, lines }: Backup, options: RestoreOptions = {}): Promise<Restored> {
    const { replacesData = false, progress } = options;
    const { release, timeMs, offsetMs, hasTimers } = head.copy;
    const backup = {
      version: release.version,
      timeMs,
      ...(offsetMs !== undefined && { offsetMs }),
      hasTimers,
    };
    const request = { type: "restore", ...backup, replacesData } as const;
    // A refusal need not wait for the transfer.
    await this.#ask({ ...request, isDryRun: true });
    const pieces = lines.flatMap(piecesOf);
    const total = pieces.reduce((sum, { text }) => sum + text.length, 0);
    let done = 0;
    for (const { text } of pieces) {
      await this.#ask({ type: "write", text });
      done += text.length;
      progress?.(done, total);
    }
    return await this.#askFor(restoredSchema, { ...request, isDryRun: false });
  }

  /** Says how far the node's journals can be read. Unless `isLocal` is set, all entries up to there are committed. */
  journals({ isLocal = false } = {}): Promise<Journals> {
    return this.#askFor(journalsSchema, { type: "journals", isLocal });
  }

  /** Returns up to `length` bytes of a file that `journals` has named, or none if the node no longer has the file. */
  async readJournal(file: number, offset: number, length: number): Promise<Uint8Array> {
    return Uint8Array.fromBase64(await this.#ask({ type: "readJournal", file, offset, length }));
  }

  forecast(): Promise<Forecast> {
    return this.#askFor(forecastSchema, { type: "force", forecastId: null });
  }

  /** Forces the service, unless the forecast is out of date. */
  async force({ id }: Forecast): Promise<void> {
    await this.#ask({ type: "force", forecastId: id });
  }

  /** Sets the agreed time back to the nodes' clocks. */
  resetTime({ isDryRun = false } = {}): Promise<TimeReset> {
    return this.#askFor(timeResetSchema, { type: "resetTime", isDryRun });
  }

  #export(path: string[] | null, { isLocal = false }: ExportOptions): Promise<Exported> {
    return this.#askFor(exportedSchema, { type: "export", path, isLocal });
  }

  async *#lines({ characters }: Exported, { progress }: ExportOptions): AsyncGenerator<string, undefined> {
    let line = "";
    let done = 0;
    for (
      let text = await this.#ask({ type: "read" });
      text !== "";
      text = await this.#ask({ type: "read" })
    ) {
      line += text;
      done += text.length;
      progress?.(done, characters);
      if (!text.endsWith("\n")) continue;
      yield line.slice(0, -1);
      line = "";
    }
    progress?.(done, done);
  }

  async #askFor<Output>(schema: v.GenericSchema<unknown, Output>, request: AdminRequest): Promise<Output> {
    return v.parse(schema, JSON.parse(await this.#ask(request)));
  }

  async #ask(request: AdminRequest): Promise<string> {
    const connection = await this.connector.shared();
    const json = JSON.stringify({ format: formatOf(request), ...request });
    const response = await connection.request(encodeCall(ADMIN_REQUEST, json, OPERATION));
    const error = responseError(response);
    if (error === CS_OK) return textOf(response);
    const isUnknown = error === csErrorCode("CS_ERR_INVALID_PARAM");
    const text = isUnknown ? OLD_NODE : textOf(response);
    throw new CsError(isUnknown ? "CS_ERR_NOT_SUPPORTED" : error, OPERATION, { advice: text, cause: text });
  }
}
