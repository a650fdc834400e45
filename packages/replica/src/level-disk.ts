import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { crc32 } from "node:zlib";
import { CsError } from "@corosync/service";
import { ClassicLevel } from "classic-level";
import { type Disk, decodeSave, type Save, type Saved } from "./storage.ts";

/** Identifies the state and the node that a directory belongs to. */
export interface Owner {
  /** Name of the replicated state. */
  readonly name: string;
  readonly nodeId: number;
  /** The version of the state machine. */
  readonly version: string;
}

/** Records which pieces and records in the database are current. */
interface Head extends Owner {
  readonly format: 1;
  /** The number of the current snapshot. The old snapshot stays until the next one is completely written. */
  readonly state: number;
  readonly pieces: number;
  /** The number of the first record after the snapshot. */
  readonly first: number;
}

const HEAD = "head";
const DAMAGE = "damage";
const RECORDS = "record ";
const STATES = "state ";
const DIGITS = 16;
const CHECKSUM_DIGITS = 8;
/** The number of characters of a snapshot that are written in one batch. */
const WRITE_CHARACTERS = 1024 * 1024;

/** A disk backed by a LevelDB directory. Once a write has resolved, it survives a power loss. */
export class LevelDisk implements Disk {
  readonly #directory: string;
  readonly #database: ClassicLevel;
  #head: Head;
  #next = 0;
  /** A hash of the path, which distinguishes this directory from others on the node. */
  readonly name: string;
  /** The contents of the directory when it was opened, or null if nothing had been saved. */
  saved: Saved | null = null;

  private constructor(directory: string, database: ClassicLevel, head: Head) {
    this.#directory = directory;
    this.name = crc32(resolve(directory)).toString(36);
    this.#database = database;
    this.#head = head;
  }

  /**
   * Opens a directory, creating it if necessary.
   * @throws CsError CS_ERR_BUSY when it is already open, CS_ERR_INVALID_PARAM when it belongs to another state or node,
   *   CS_ERR_VERSION when another version of the state machine wrote it, CS_ERR_FAILED_OPERATION when it is damaged or
   *   cannot be read
   */
  static async open(directory: string, owner: Owner): Promise<LevelDisk> {
    const database = new ClassicLevel(directory);
    try {
      await database.open();
    } catch (error) {
      const { cause } = error as { readonly cause?: { readonly code?: string } };
      if (cause?.code !== "LEVEL_LOCKED") throw failure(directory, cause ?? error);
      throw refusal(
        "CS_ERR_BUSY",
        directory,
        "it is in use, by another program or another state of this one",
      );
    }
    const disk = new LevelDisk(directory, database, { ...owner, format: 1, state: 0, pieces: 0, first: 0 });
    try {
      await disk.#findDamage();
      await disk.#read(owner);
    } catch (error) {
      await database.close();
      throw error instanceof CsError ? error : failure(directory, error);
    }
    return disk;
  }

  async append(record: string): Promise<void> {
    await this.#write([put(keyOf(RECORDS, this.#next), record)]);
    this.#next++;
  }

  async replace(pieces: Iterable<string>, record: () => string | null): Promise<void> {
    const state = this.#head.state + 1;
    let count = 0;
    let operations: Put[] = [];
    let characters = 0;
    for (const piece of pieces) {
      operations.push(put(pieceKey(state, count++), piece));
      characters += piece.length;
      if (characters < WRITE_CHARACTERS) continue;
      await this.#write(operations);
      operations = [];
      characters = 0;
    }
    const text = record();
    if (text !== null) {
      const head = { ...this.#head, state, pieces: count, first: this.#next };
      operations.push(put(keyOf(RECORDS, this.#next), text), put(HEAD, JSON.stringify(head)));
      await this.#write(operations);
      this.#head = head;
      this.#next++;
    }
    await this.#removeOld();
  }

  async close(): Promise<void> {
    await this.#database.close();
  }

  async #write(operations: Put[]): Promise<void> {
    try {
      await this.#database.batch(operations, { sync: true });
    } catch (error) {
      throw failure(this.#directory, error);
    }
  }

  /** LevelDB drops a damaged part of its log and the data after it, and reports this only in the file LOG. */
  async #findDamage(): Promise<void> {
    const words = readFileSync(join(this.#directory, "LOG"), "utf8");
    const found = /dropping \d+ bytes.*/.exec(words)?.[0];
    // Record the damage, because LevelDB will not report it again when it is next opened.
    if (found !== undefined) await this.#write([put(DAMAGE, found)]);
    const damage = found ?? (await this.#database.get(DAMAGE))?.slice(CHECKSUM_DIGITS);
    if (damage !== undefined) throw new Error(`it is damaged: ${damage}`);
  }

  async #read({ name, nodeId, version }: Owner): Promise<void> {
    const head = await this.#database.get(HEAD);
    if (head === undefined) {
      for await (const _key of this.#database.keys({ limit: 1 })) throw new Error("it holds something else");
      await this.#write([put(HEAD, JSON.stringify(this.#head))]);
      return;
    }
    this.#head = JSON.parse(textOf(HEAD, head)) as Head;
    const { name: itsName, nodeId: itsNode, version: itsVersion, state, pieces: count, first } = this.#head;
    if (itsName !== name || itsNode !== nodeId)
      throw refusal(
        "CS_ERR_INVALID_PARAM",
        this.#directory,
        `it belongs to ${itsName} of node ${itsNode}, and this is ${name} of node ${nodeId}`,
      );
    if (itsVersion !== version)
      throw refusal(
        "CS_ERR_VERSION",
        this.#directory,
        `it is kept by version "${itsVersion}" of the code, and this is "${version}"`,
      );
    await this.#removeOld();
    const pieces: string[] = [];
    for await (const [key, value] of this.#database.iterator(range(STATES)))
      pieces.push(textOf(expected(key, pieceKey(state, pieces.length)), value));
    if (pieces.length !== count) throw new Error(`${pieceKey(state, pieces.length)} is missing`);
    const saves: Save[] = [];
    this.#next = first;
    for await (const [key, value] of this.#database.iterator(range(RECORDS)))
      saves.push(decodeSave(textOf(expected(key, keyOf(RECORDS, this.#next++)), value)));
    if (saves.length > 0) this.saved = { pieces, saves };
    else if (count > 0) throw new Error(`${keyOf(RECORDS, first)} is missing`);
  }

  /** Deletes the records and snapshots that the current snapshot has replaced, and any unfinished snapshot. */
  async #removeOld(): Promise<void> {
    const { state, first } = this.#head;
    await this.#database.clear({ gte: RECORDS, lt: keyOf(RECORDS, first) });
    await this.#database.clear({ gte: STATES, lt: pieceKey(state, 0) });
    await this.#database.clear({ ...range(STATES), gte: pieceKey(state + 1, 0) });
  }
}

interface Put {
  readonly type: "put";
  readonly key: string;
  readonly value: string;
}

/** Adds a checksum to the value, because LevelDB does not verify its own checksums when it reads. */
function put(key: string, text: string): Put {
  return { type: "put", key, value: checksum(text) + text };
}

/** @throws Error when the checksum does not match */
function textOf(key: string, value: string): string {
  const text = value.slice(CHECKSUM_DIGITS);
  if (checksum(text) !== value.slice(0, CHECKSUM_DIGITS)) throw new Error(`${key} is damaged`);
  return text;
}

function checksum(text: string): string {
  return crc32(text).toString(16).padStart(CHECKSUM_DIGITS, "0");
}

function expected(key: string, next: string): string {
  if (key !== next) throw new Error(`${next} is missing`);
  return key;
}

function keyOf(kind: string, number: number): string {
  return kind + String(number).padStart(DIGITS, "0");
}

function pieceKey(state: number, piece: number): string {
  return keyOf(`${keyOf(STATES, state)} `, piece);
}

function range(kind: string): { readonly gte: string; readonly lt: string } {
  return { gte: kind, lt: `${kind}~` };
}

function refusal(
  code: "CS_ERR_BUSY" | "CS_ERR_INVALID_PARAM" | "CS_ERR_VERSION",
  directory: string,
  why: string,
) {
  return new CsError(code, `storage ${directory}`, { advice: `The directory can not be used: ${why}.` });
}

function failure(directory: string, cause: unknown): CsError {
  const { message } = cause as Error;
  return new CsError("CS_ERR_FAILED_OPERATION", `storage ${directory}`, { advice: `${message}.`, cause });
}
