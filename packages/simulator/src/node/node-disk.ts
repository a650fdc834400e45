import type { ServiceDisk } from "./service-disk.ts";

/** The files that a node keeps from one incarnation to the next, and the setting of its host's clock. */
export class NodeDisk {
  /** The expected votes that votequorum has saved, or 0 if it has saved none. */
  expectedVotes = 0;
  /** The host's time of day minus the virtual time. */
  timeOfDayOffsetMs = 0;

  /**
   * @param configuration text of corosync.conf
   * @param ringSequence of the ring-id file
   * @param services the files of the services
   */
  constructor(
    public configuration: string,
    public ringSequence: number,
    public services: ServiceDisk,
  ) {}
}
