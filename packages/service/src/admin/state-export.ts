/**
 * Serializes the state for a backup, or a part of the state for `corosync-service show`.
 *
 * The journal would be quicker to send, but it also holds data that has been deleted, and the commands' arguments. So an
 * export is a capture of the state (values/capture.ts), during which entries continue. A backup is read from the journal
 * only if the heap may have no room for a capture, or if the state is not in memory.
 *
 * The client reads the pieces while they are produced. The node does not wait for a slow client, but keeps the pieces,
 * because a capture takes more of the service's heap the longer it lasts.
 */

import { Fifo } from "@corosync/support";
import type { PortionReader } from "../journal/journal-view.ts";
import type { LocalReplica } from "../journal/local-replica.ts";
import { CaptureReader } from "../process/capture-reader.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import { type AdminReply, type Respond, resultOf } from "../protocol/admin-requests.ts";
import type { Head } from "../protocol/messages.ts";
import { piecesOf } from "../protocol/transfer-lines.ts";
import type { Serving } from "../serving/serving.ts";

export interface ExportParts {
  readonly tasks: Pick<TaskQueue, "run" | "takeCaptureId">;
  readonly replica: Pick<LocalReplica, "copy" | "nowMs" | "journal">;
}

/** What to export: a part of the author's state, the whole snapshot, or the journal. */
export type ExportSource = { readonly path: readonly string[] } | "snapshot" | "journal";

const MEMBERS_CHANGED: AdminReply = {
  kind: "notYet",
  text: "The service's members changed while the state was being read.",
};

export class StateExport {
  readonly #pieces = new Fifo<string>();
  /** True once the export is known to hold only committed entries, so that it no longer depends on the round. */
  #isRevealed = false;
  /** The answer after the last piece. Null while pieces are being produced. */
  #ending: AdminReply | null = null;
  #reader: Respond | null = null;
  #release: (() => void) | null = null;

  /**
   * @param serving the round's serving state, which makes the export linearizable. If it is null, the export has this
   *   node's copy as it is.
   */
  constructor(
    private readonly parts: ExportParts,
    private readonly source: ExportSource,
    private readonly serving: Serving | null,
    private readonly respond: Respond,
  ) {}

  begin(): void {
    const { parts, source, serving } = this;
    const begin = () => {
      if (this.#ending !== null) return;
      if (source !== "journal") this.#capture(source === "snapshot" ? {} : source);
      // The journal receives an entry when its task has finished.
      else if (serving !== null) parts.tasks.run({ type: "ping" }, () => this.#readJournal());
      else this.#readJournal();
    };
    if (serving === null) begin();
    else serving.confirmations.afterEarlierCommands(begin);
  }

  get isRevealed(): boolean {
    return this.#isRevealed;
  }

  /** Answers with the next piece when there is one. An empty text ends the export. */
  read(respond: Respond): void {
    const text = this.#pieces.shift();
    const reply: AdminReply | null = text === undefined ? this.#ending : { kind: "result", text };
    this.#reader = reply === null ? respond : null;
    if (reply !== null) respond(reply);
  }

  roundEnded(): void {
    if (!this.#isRevealed) this.fail(MEMBERS_CHANGED);
  }

  machineFailed(reply: AdminReply): void {
    if (this.source !== "journal") this.fail(reply);
  }

  /** Ends the export, unless the client may read it and all its pieces have been produced. */
  fail(reply: AdminReply): void {
    if (this.#isRevealed && this.#ending !== null) return;
    this.#end(reply);
    if (!this.#isRevealed) this.respond(reply);
  }

  #capture(start: { readonly path?: readonly string[] }): void {
    const { tasks, replica } = this.parts;
    let head: Head | null = null;
    const capture: CaptureReader = new CaptureReader({ tasks, journal: replica.journal }, start, {
      begun: () => {
        head = { copy: replica.copy!, nowMs: replica.nowMs };
      },
      lines: (lines, isLast) => {
        // The first line arrives together with `begun`, so the copy has not changed since.
        if (head !== null) this.#reveal(resultOf({ head, characters: 0 }));
        head = null;
        this.#add(lines, isLast);
        if (!isLast) capture.next();
      },
      // Only the first step can find that the path does not exist. Later, the node may have taken another state.
      failed: (text) =>
        this.fail(
          head === null
            ? { kind: "notYet", text: `The export has ended, because ${text}. Run the command again.` }
            : { kind: "refused", text },
        ),
    });
    this.#release = () => capture.release();
  }

  #readJournal(): void {
    const { journal } = this.parts.replica;
    const refuse = (cause: string) =>
      this.fail({ kind: "notYet", text: `This node cannot read its file ${journal.file.name}: ${cause}.` });
    const next = (read: PortionReader) =>
      read((portion) => {
        if (portion instanceof Error) refuse(portion.message);
        else this.#add(portion.lines, portion.isLast);
        if (this.#ending === null) next(read);
      });
    if (this.#ending !== null) return;
    const opened = journal.views.open((view) => {
      const { head } = view;
      if (this.#ending !== null) return;
      if (head === null || journal.isDisplaced) return refuse("it is not in place");
      this.#reveal(resultOf({ head, characters: 0, isJournal: true }));
      next(view.readAll());
    });
    this.#release = opened.close;
    if (this.#ending !== null) opened.close();
  }

  #add(lines: readonly string[], isLast: boolean): void {
    if (this.#ending !== null) return;
    for (const { text } of lines.flatMap(piecesOf)) this.#pieces.push(text);
    if (isLast) this.#end({ kind: "result", text: "" });
    else if (this.#reader !== null) this.read(this.#reader);
  }

  #end(reply: AdminReply): void {
    this.#ending = reply;
    this.#release?.();
    if (this.#reader !== null) this.read(this.#reader);
  }

  /** Answers when the entries applied so far are committed, and the round is known to be the latest one. */
  #reveal(reply: AdminReply): void {
    const { serving } = this;
    const hasFailed = () => this.#ending !== null && this.#ending.kind !== "result";
    const reveal = () => {
      if (hasFailed()) return;
      this.#isRevealed = true;
      this.respond(reply);
    };
    if (serving === null) reveal();
    else
      serving.commit.after(serving.copy.applied, () => hasFailed() || serving.confirmations.confirm(reveal));
  }
}
