import library from "sorted-btree";
import type { MapRow } from "./tables-head.ts";

/** The package is CommonJS, so loaders differ in what its default import is. */
const BTree = library.default ?? library;

/** The maps that are caches, by size. Delete a map before its size or its kind changes, and add it again afterwards. */
export class Caches {
  /** The size of the entries of all caches. */
  bytes = 0;
  readonly #bySize = new BTree<MapRow, void>(undefined, (a, b) => b.bytes - a.bytes || a.id - b.id);

  /** Of caches with the same size, all members take the one that was created first. */
  get largest(): MapRow | undefined {
    return this.#bySize.minKey();
  }

  /** Ignores a map that is not a cache. */
  add(map: MapRow): void {
    if (map.isCache && this.#bySize.set(map, undefined)) this.bytes += map.bytes;
  }

  delete(map: MapRow): void {
    if (map.isCache && this.#bySize.delete(map)) this.bytes -= map.bytes;
  }
}
