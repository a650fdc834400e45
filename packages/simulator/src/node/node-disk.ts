import { memoryStorage } from "@corosync/service/internal";

/** The files that a node keeps from one incarnation to the next. */
export class NodeDisk {
  /** The expected votes that votequorum has saved, or 0 if it has saved none. */
  expectedVotes = 0;
  /** What each service has saved, by its name. */
  serviceStorage = memoryStorage();

  /**
   * @param configuration text of corosync.conf
   * @param ringSequence of the ring-id file
   */
  constructor(
    public configuration: string,
    public ringSequence: number,
  ) {}
}
