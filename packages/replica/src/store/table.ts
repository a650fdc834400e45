/// <reference lib="es2024.sharedmemory" />
/**
 * The keys and values of a store, in memory that its thread shares with the program's. They are outside both heaps, so
 * their number does not lengthen garbage collections, and a program reads them without a message.
 *
 * Each key has a slot, which is in a hash chain (Litwin's linear hashing, so there is no long rehash) and in the circular
 * list of its namespace. A namespace is a key of the namespace 0, and its slot heads that list. A key's UTF-16 code units
 * and its value are in a chain of blocks. All slots and blocks have one size, so freed memory always fits.
 */

/** The memory of a table. A table in another thread can be made from it. */
export interface TableMemory {
  readonly slots: SharedArrayBuffer;
  readonly blocks: SharedArrayBuffer;
}

/** The size of a slot and of a block. A block's first word links to the next one. */
const WORDS = 16;
const UNIT_BYTES = 4 * WORDS;
const PAYLOAD_BYTES = UNIT_BYTES - 4;
/** The address space that is reserved for the slots, and again for the blocks. */
export const TABLE_BYTES_MAX = 2 ** 31;
const GROWTH_BYTES = 256 * 1024;
/** The first slot of each page has a lower bound of the page's expiry times, so that a search skips most pages. */
const PAGE_SLOTS = 1024;
const SCRATCH_BYTES = 64 * 1024;
/** A thread that does not get the lock in this time assumes that its holder was terminated. */
const LOCK_SECONDS = 60;

/** The 64-bit fields of a slot. */
const [REVISION, EXPIRY, PAGE_EXPIRY] = [0, 1, 2];
/** The 32-bit fields of a slot. Slot N also heads the hash chain N. COUNT is for namespaces. */
const [BUCKET, HASH, CHAIN, NAMESPACE, PREVIOUS, NEXT, BLOCK, KEY_LENGTH, VALUE_BYTES, COUNT] = [
  6, 7, 8, 9, 10, 11, 12, 13, 14, 15,
];
/** Block 0 is the header. */
const [TICKET, SERVING, SEED, SLOT_COUNT, BLOCK_COUNT, FREE_SLOT, FREE_BLOCK, GROWTHS] = [
  0, 1, 2, 3, 4, 5, 6, 7,
];

/** The memory that an entry takes. */
export function entryBytes(key: string, valueBytes: number): number {
  return UNIT_BYTES * (1 + Math.ceil((2 * key.length + valueBytes) / PAYLOAD_BYTES));
}

/** One thread writes, and does so within `locked`. Other threads read within `locked`. Slot 0 means none. */
export class Table {
  #slots!: Int32Array;
  #numbers!: Float64Array;
  #blocks!: Int32Array;
  #growths = -1;
  readonly #scratch = Buffer.alloc(SCRATCH_BYTES);
  readonly #scratchWords = new Int32Array(this.#scratch.buffer);

  constructor(readonly memory: TableMemory) {
    this.#makeViews();
  }

  /** @param seed of the hash function. It should be random, so that nobody can choose keys that collide. */
  static create(seed: number): Table {
    const allocate = () => new SharedArrayBuffer(GROWTH_BYTES / 16, { maxByteLength: TABLE_BYTES_MAX });
    const table = new Table({ slots: allocate(), blocks: allocate() });
    table.#blocks.set([seed, 1, 1], SEED);
    table.#numbers[EXPIRY] = table.#numbers[PAGE_EXPIRY] = Number.POSITIVE_INFINITY;
    return table;
  }

  /** Runs `work` under a ticket lock, which neither thread can keep from the other. It must not call a program's code. */
  locked<Result>(work: () => Result): Result {
    const header = this.#blocks;
    const ticket = Atomics.add(header, TICKET, 1);
    for (let waits = 0, at = Atomics.load(header, SERVING); at !== ticket; at = Atomics.load(header, SERVING))
      if (Atomics.wait(header, SERVING, at, 1000) === "timed-out" && ++waits > LOCK_SECONDS)
        throw new Error("The other thread has not released the store's memory.");
    try {
      if (header[GROWTHS] !== this.#growths) this.#makeViews();
      return work();
    } finally {
      if (((Atomics.add(header, SERVING, 1) + 1) | 0) !== Atomics.load(header, TICKET))
        Atomics.notify(header, SERVING);
    }
  }

  find(namespace: number, key: string): number {
    const hash = this.#hash(namespace, key);
    let slot = this.#get(this.#bucketOf(hash), BUCKET);
    while (
      slot !== 0 &&
      (this.#get(slot, HASH) !== hash || this.namespaceOf(slot) !== namespace || this.key(slot) !== key)
    )
      slot = this.#get(slot, CHAIN);
    return slot;
  }

  /** Is -1 for a slot that is free. */
  namespaceOf(slot: number): number {
    return this.#get(slot, NAMESPACE);
  }

  key(slot: number): string {
    const bytes = 2 * this.#get(slot, KEY_LENGTH);
    return this.#load(slot, bytes).toString("utf16le", 0, bytes);
  }

  /** The result is valid until the next call of any method. */
  value(slot: number): Buffer {
    const start = 2 * this.#get(slot, KEY_LENGTH);
    const end = start + this.valueBytes(slot);
    return this.#load(slot, end).subarray(start, end);
  }

  valueBytes(slot: number): number {
    return this.#get(slot, VALUE_BYTES);
  }

  revision(slot: number): number {
    return this.#numbers[slot * (WORDS / 2) + REVISION]!;
  }

  /** Is infinite for an entry that does not expire. */
  expiresAtMs(slot: number): number {
    return this.#numbers[slot * (WORDS / 2) + EXPIRY]!;
  }

  count(namespace: number): number {
    return this.#get(namespace, COUNT);
  }

  /** The oldest slot of a namespace that is not empty. */
  first(namespace: number): number {
    return this.#get(namespace, NEXT);
  }

  /** The slots of a namespace, oldest first. */
  slotsOf(namespace: number): Int32Array {
    const slots = new Int32Array(this.count(namespace));
    for (let at = 0, slot = namespace; at < slots.length; slots[at++] = slot) slot = this.#get(slot, NEXT);
    return slots;
  }

  /** Returns slots that have expired by that time: all of them, or at least `enough`. */
  expired(nowMs: number, enough = Number.POSITIVE_INFINITY): number[] {
    const slots: number[] = [];
    const slotCount = this.#blocks[SLOT_COUNT]!;
    for (let page = 0; page < slotCount && slots.length < enough; page += PAGE_SLOTS) {
      const bound = page * (WORDS / 2) + PAGE_EXPIRY;
      if (this.#numbers[bound]! > nowMs) continue;
      let earliestMs = Number.POSITIVE_INFINITY;
      for (let slot = page; slot < Math.min(page + PAGE_SLOTS, slotCount); slot++) {
        if (this.expiresAtMs(slot) <= nowMs) slots.push(slot);
        earliestMs = Math.min(earliestMs, this.expiresAtMs(slot));
      }
      this.#numbers[bound] = earliestMs;
    }
    return slots;
  }

  /** Adds a key that is not there yet, at the end of its namespace. It has no value and does not expire. */
  insert(namespace: number, key: string): number {
    const slot = this.#blocks[FREE_SLOT] || this.#addSlot();
    this.#blocks[FREE_SLOT] = this.#get(slot, CHAIN);
    this.#set(slot, HASH, this.#hash(namespace, key));
    this.#set(slot, NAMESPACE, namespace);
    this.#chain(slot);
    this.#link(slot, namespace || slot);
    if (namespace !== 0) this.#set(namespace, COUNT, this.count(namespace) + 1);
    return slot;
  }

  /** Gives a slot its key, value and revision. */
  write(slot: number, key: string, value: Uint8Array, revision: number): void {
    const length = 2 * key.length + value.length;
    const [bytes, words] = this.#room(length);
    bytes.set(value, bytes.write(key, "utf16le"));
    this.#freeBlocks(slot);
    // The chain is built from its end.
    let next = 0;
    for (let at = (Math.ceil(length / PAYLOAD_BYTES) - 1) * (WORDS - 1); at >= 0; at -= WORDS - 1) {
      const block = this.#blocks[FREE_BLOCK] || this.#add(BLOCK_COUNT, this.memory.blocks);
      const blocks = this.#blocks;
      blocks[FREE_BLOCK] = blocks[block * WORDS]!;
      blocks[block * WORDS] = next;
      for (let word = 1; word < WORDS; word++) blocks[block * WORDS + word] = words[at + word - 1]!;
      next = block;
    }
    this.#set(slot, BLOCK, next);
    this.#set(slot, KEY_LENGTH, key.length);
    this.#set(slot, VALUE_BYTES, value.length);
    this.#numbers[slot * (WORDS / 2) + REVISION] = revision;
  }

  setExpiry(slot: number, expiresAtMs: number): void {
    const bound = (slot - (slot % PAGE_SLOTS)) * (WORDS / 2) + PAGE_EXPIRY;
    this.#numbers[slot * (WORDS / 2) + EXPIRY] = expiresAtMs;
    this.#numbers[bound] = Math.min(this.#numbers[bound]!, expiresAtMs);
  }

  moveToEnd(slot: number): void {
    this.#unlink(slot);
    this.#link(slot, this.namespaceOf(slot));
  }

  remove(slot: number): void {
    const namespace = this.namespaceOf(slot);
    let [holder, field] = [this.#bucketOf(this.#get(slot, HASH)), BUCKET];
    for (; this.#get(holder, field) !== slot; field = CHAIN) holder = this.#get(holder, field);
    this.#set(holder, field, this.#get(slot, CHAIN));
    this.#unlink(slot);
    this.#set(namespace, COUNT, this.count(namespace) - 1);
    this.#freeBlocks(slot);
    this.setExpiry(slot, Number.POSITIVE_INFINITY);
    this.#set(slot, NAMESPACE, -1);
    this.#set(slot, CHAIN, this.#blocks[FREE_SLOT]!);
    this.#blocks[FREE_SLOT] = slot;
  }

  #get(slot: number, field: number): number {
    return this.#slots[slot * WORDS + field]!;
  }

  #set(slot: number, field: number, value: number): void {
    this.#slots[slot * WORDS + field] = value;
  }

  #hash(namespace: number, key: string): number {
    let hash = this.#blocks[SEED]! ^ namespace;
    for (let at = 0; at <= key.length; at++) {
      hash = Math.imul(hash ^ (at < key.length ? key.charCodeAt(at) : at), 0x85ebca6b);
      hash ^= hash >>> 15;
    }
    return hash;
  }

  /** There are as many chains as slots. One that does not exist yet is still a part of the one that it will split from. */
  #bucketOf(hash: number): number {
    const count = this.#blocks[SLOT_COUNT]!;
    const mask = -1 >>> Math.clz32(count);
    return (hash & mask) < count ? hash & mask : hash & (mask >>> 1);
  }

  #chain(slot: number): void {
    const bucket = this.#bucketOf(this.#get(slot, HASH));
    this.#set(slot, CHAIN, this.#get(bucket, BUCKET));
    this.#set(bucket, BUCKET, slot);
  }

  /** Adds a slot, and with it a chain, which takes its share of an older one. */
  #addSlot(): number {
    const added = this.#add(SLOT_COUNT, this.memory.slots);
    this.setExpiry(added, Number.POSITIVE_INFINITY);
    const older = added - (1 << (31 - Math.clz32(added)));
    let slot = this.#get(older, BUCKET);
    this.#set(older, BUCKET, 0);
    for (let next = 0; slot !== 0; slot = next) {
      next = this.#get(slot, CHAIN);
      this.#chain(slot);
    }
    return added;
  }

  /** Takes a slot or a block that has never been used. */
  #add(counter: number, memory: SharedArrayBuffer): number {
    const added = this.#blocks[counter]!++;
    const bytes = added * UNIT_BYTES;
    if (bytes < 4 * (memory === this.memory.slots ? this.#slots : this.#blocks).length) return added;
    memory.grow(bytes + GROWTH_BYTES);
    this.#blocks[GROWTHS]!++;
    this.#makeViews();
    return added;
  }

  /** Puts a slot before another in a circular list, or makes it a list of its own. */
  #link(slot: number, next: number): void {
    const previous = slot === next ? slot : this.#get(next, PREVIOUS);
    this.#set(slot, PREVIOUS, previous);
    this.#set(slot, NEXT, next);
    this.#set(previous, NEXT, slot);
    this.#set(next, PREVIOUS, slot);
  }

  #unlink(slot: number): void {
    this.#set(this.#get(slot, PREVIOUS), NEXT, this.#get(slot, NEXT));
    this.#set(this.#get(slot, NEXT), PREVIOUS, this.#get(slot, PREVIOUS));
  }

  #freeBlocks(slot: number): void {
    const blocks = this.#blocks;
    for (let block = this.#get(slot, BLOCK), next = 0; block !== 0; block = next) {
      next = blocks[block * WORDS]!;
      blocks[block * WORDS] = blocks[FREE_BLOCK]!;
      blocks[FREE_BLOCK] = block;
    }
    this.#set(slot, BLOCK, 0);
  }

  /** Copies the first bytes of a slot's blocks into one buffer. */
  #load(slot: number, length: number): Buffer {
    const [bytes, words] = this.#room(length);
    const blocks = this.#blocks;
    for (let block = this.#get(slot, BLOCK), at = 0; 4 * at < length; block = blocks[block * WORDS]!)
      for (let word = 1; word < WORDS; word++) words[at++] = blocks[block * WORDS + word]!;
    return bytes;
  }

  #room(length: number): [Buffer, Int32Array] {
    if (length + UNIT_BYTES <= SCRATCH_BYTES) return [this.#scratch, this.#scratchWords];
    const words = new Int32Array(WORDS + (length >>> 2));
    return [Buffer.from(words.buffer), words];
  }

  /** Views of a fixed length are much faster than those that follow a growing buffer. */
  #makeViews(): void {
    const { slots, blocks } = this.memory;
    // The count is read first: a table that is made without the lock must not take old lengths for new ones.
    this.#growths = Atomics.load(new Int32Array(blocks, 0, WORDS), GROWTHS);
    this.#slots = new Int32Array(slots, 0, slots.byteLength / 4);
    this.#numbers = new Float64Array(slots, 0, slots.byteLength / 8);
    this.#blocks = new Int32Array(blocks, 0, blocks.byteLength / 4);
  }
}
