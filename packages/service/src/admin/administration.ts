import { unreadableFormat } from "@corosync/codec/internal";
import type { ServiceHost } from "@corosync/engine";
import { responseHeader } from "@corosync/engine";
import { describeNodes, writeResponseHeader } from "@corosync/engine/internal";
import type { ServerConnection } from "@corosync/ipc";
import * as v from "valibot";
import type { LocalFiles } from "../journal/local-files.ts";
import type { LocalReplica } from "../journal/local-replica.ts";
import type { PlanRules } from "../plan/plan.ts";
import {
  ADMIN_CODES,
  ADMIN_FORMATS,
  ADMIN_REQUEST,
  type AdminReply,
  type AdminRequest,
  adminRequestSchema,
  RESTORE_CHARACTERS_MAX,
  RESTORE_LIMIT,
  type Respond,
  type RestoreRequest,
  resultOf,
} from "../protocol/admin-requests.ts";
import type { Copy, Piece } from "../protocol/messages.ts";
import { encodeText } from "../protocol/requests.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import { PIECE_CHARACTERS } from "../protocol/transfer-lines.ts";
import type { Round } from "../rounds/round.ts";
import type { Rounds } from "../rounds/rounds.ts";
import type { Serving } from "../serving/serving.ts";
import type { HeapWatch } from "../status/heap-watch.ts";
import type { Availability } from "../status/service-status.ts";
import type { CopySurvey } from "./copy-survey.ts";
import { decideForced, forecastOf } from "./forecast.ts";
import { describeJournals, readJournal } from "./journal-requests.ts";
import { HAS_DATA, Restoration, type RestoreParts } from "./restoration.ts";
import { type ExportParts, type ExportSource, StateExport } from "./state-export.ts";

/** The most connections for which a node holds an exported state or a backup. */
const TRANSFERS_MAX = 4;
const BUSY: AdminReply = {
  kind: "notYet",
  text: `This node is already transferring ${TRANSFERS_MAX} states of the service for other commands.`,
};
const FORBIDDEN: AdminReply = {
  kind: "forbidden",
  text: "Only root and the node's own user may show, back up, restore or force a service, read its log, or reset its time.",
};
const RESTARTED: AdminReply = {
  kind: "notYet",
  text: "The service's process has ended while the state was being read. Run the command again.",
};
const DONE: AdminReply = { kind: "result", text: "" };

const envelope = v.pipe(v.string(), v.parseJson(), v.looseObject({ format: v.number() }));

type AdminParts = ExportParts &
  RestoreParts & {
    readonly rules: PlanRules;
    readonly host: Pick<ServiceHost, "isAdministrator">;
    readonly rounds: Pick<Rounds, "current" | "force">;
    readonly survey: Pick<CopySurvey, "ask">;
    readonly replica: Pick<LocalReplica, "isLoaded">;
    readonly files: Pick<LocalFiles, "unloadableCopy">;
    readonly heap: Pick<HeapWatch, "isNearlyFull">;
    availability(): Availability;
  };

interface Session {
  isAnswering: boolean;
  exported: StateExport | null;
  /** The pieces of a backup that the client has written. */
  backup: { readonly pieces: Piece[]; characters: number } | null;
  restoration: Restoration | null;
  /** Answers a request that depends on the current round, if that round ends first. */
  interrupt: (() => void) | null;
}

/** Handles the requests of `corosync-service` that are not calls. Each connection has one such request at a time. */
export class Administration {
  readonly #sessions = new Map<ServerConnection, Session>();
  #restoration: Restoration | null = null;

  constructor(private readonly parts: AdminParts) {}

  /** The restore that is in progress on this node. */
  get restoration(): Restoration | null {
    return this.#restoration?.hasEnded ? null : this.#restoration;
  }

  /** @throws RangeError if the request is malformed, or the previous request has not been answered */
  request(connection: ServerConnection, text: string): void {
    const session = this.#sessions.getOrInsertComputed(connection, () => ({
      isAnswering: false,
      exported: null,
      backup: null,
      restoration: null,
      interrupt: null,
    }));
    const stamped = v.safeParse(envelope, text);
    if (!stamped.success || session.isAnswering)
      throw new RangeError("an administrative request is malformed");
    const unreadable = unreadableFormat(stamped.output.format, ADMIN_FORMATS);
    const request = v.safeParse(adminRequestSchema, stamped.output);
    if (unreadable === null && !request.success)
      throw new RangeError("an administrative request is malformed");
    const respond = responder(connection, session);
    if (request.success && unreadable === null) this.#handle(connection, session, request.output, respond);
    else respond({ kind: "otherFormat", text: `The request ${unreadable}.` });
  }

  connectionClosed(connection: ServerConnection): void {
    const session = this.#sessions.get(connection);
    this.#sessions.delete(connection);
    session?.exported?.fail(RESTARTED);
    session?.restoration?.abandon();
  }

  /** Called when a round has begun, is waiting or is exchanging, and with null when the ring has ended. */
  roundChanged(round: Round | null): void {
    this.#interruptRequests();
    this.restoration?.roundChanged(round);
  }

  /** Called when the other members have their rounds without this node. */
  excluded(): void {
    this.#interruptRequests();
    this.restoration?.interrupt();
  }

  /** Called when the state machine has been lost. An export of the journal needs none. */
  machineFailed(): void {
    for (const { exported } of this.#sessions.values()) exported?.machineFailed(RESTARTED);
  }

  #interruptRequests(): void {
    for (const { exported, interrupt } of this.#sessions.values()) {
      exported?.roundEnded();
      interrupt?.();
    }
  }

  #handle(connection: ServerConnection, session: Session, request: AdminRequest, respond: Respond): void {
    if (!this.parts.host.isAdministrator(connection.credentials)) respond(FORBIDDEN);
    else if (request.type === "export") this.#export(connection, session, request, respond);
    else if (request.type === "read") this.#read(session, respond);
    else if (request.type === "journals") this.#journals(session, request.isLocal, respond);
    else if (request.type === "readJournal") readJournal(this.parts.replica.journal, request, respond);
    else if (request.type === "resetTime") this.#resetTime(session, request.isDryRun, respond);
    else if (request.type === "write") respond(this.#write(session, request.text));
    else if (request.type === "force") respond(this.#force(request.forecastId));
    else this.#restore(session, request, respond);
  }

  #isBusyFor(session: Session): boolean {
    const others = this.#sessions
      .values()
      .filter((other) => other !== session && (other.exported ?? other.backup));
    return others.toArray().length >= TRANSFERS_MAX;
  }

  #export(
    connection: ServerConnection,
    session: Session,
    request: Extract<AdminRequest, { type: "export" }>,
    respond: Respond,
  ): void {
    const { rounds, replica, files, survey } = this.parts;
    const state = rounds.current?.state;
    const availability = this.parts.availability();
    const copyOf = () => replica.copy ?? files.unloadableCopy;
    const copy = copyOf();
    const isHeldUp = state?.name === "waiting" || availability.state === "stopped" || replica.copy === null;
    const begin = (serving: Serving | null) => {
      const source = this.#sourceOf(request.path);
      session.exported?.fail(RESTARTED);
      if (source === null) respond(notYet(this.parts.availability()));
      else if (this.#isBusyFor(session)) respond(BUSY);
      else {
        const exported: StateExport = new StateExport(this.parts, source, serving, (reply) => {
          if (reply.kind !== "result") session.exported = null;
          respond(reply);
        });
        session.exported = exported;
        exported.begin();
      }
    };
    if (copy === null) respond(notYet(availability));
    else if (request.isLocal && (isHeldUp || state?.name === "serving")) begin(null);
    else if (availability.state === "serving" && state?.name === "serving") begin(state.serving);
    else if (!isHeldUp) respond(notYet(availability));
    else
      survey.ask((doubt) => {
        if (doubt !== null) respond({ kind: "notYet", text: doubt });
        else if (copyOf() === copy && this.#sessions.has(connection)) begin(null);
        else respond(notYet(this.parts.availability()));
      });
  }

  /** Returns null if nothing can be exported now. */
  #sourceOf(path: readonly string[] | null): ExportSource | null {
    const { replica, heap } = this.parts;
    const isInMemory = replica.copy !== null && replica.isLoaded;
    // The journal is read between its writes, so it cannot be read while a write keeps failing.
    if (path === null && (heap.isNearlyFull || !isInMemory) && !replica.journal.isBlocked) return "journal";
    if (!isInMemory) return null;
    return path === null ? "snapshot" : { path };
  }

  #journals(session: Session, isLocal: boolean, respond: Respond): void {
    const { tasks, replica, rounds } = this.parts;
    const state = rounds.current?.state;
    const availability = this.parts.availability();
    if (isLocal) describeJournals(tasks, replica.journal, null, respond);
    else if (availability.state !== "serving" || state?.name !== "serving") respond(notYet(availability));
    else session.interrupt = describeJournals(tasks, replica.journal, state.serving, respond);
  }

  #resetTime(session: Session, isDryRun: boolean, respond: Respond): void {
    const state = this.parts.rounds.current?.state;
    const availability = this.parts.availability();
    if (availability.state !== "serving" || state?.name !== "serving") {
      respond(notYet(availability));
      return;
    }
    const { clocks, confirmations, commit, copy } = state.serving;
    const reply = resultOf({ aheadMs: clocks.aheadMs });
    if (isDryRun || clocks.aheadMs === 0) {
      respond(reply);
      return;
    }
    // A second request changes nothing if the first one has taken effect.
    session.interrupt = () => respond({ kind: "notYet", text: "The service's members have changed." });
    clocks.requestReset();
    confirmations.afterEarlierCommands(() =>
      this.parts.tasks.run({ type: "ping" }, () => commit.after(copy.applied, () => respond(reply))),
    );
  }

  #read(session: Session, respond: Respond): void {
    if (!session.exported?.isRevealed) respond({ kind: "refused", text: "This connection has no export." });
    else
      session.exported.read((reply) => {
        if (reply.kind !== "result" || reply.text === "") session.exported = null;
        respond(reply);
      });
  }

  #write(session: Session, text: string): AdminReply {
    if (this.#isBusyFor(session)) return BUSY;
    session.backup ??= { pieces: [], characters: 0 };
    // A piece has a fixed overhead, so that many short pieces are bounded too.
    session.backup.characters += Math.max(text.length, 256);
    session.backup.pieces.push({ type: "piece", text });
    const isValid = text.length > 0 && text.length <= PIECE_CHARACTERS;
    if (isValid && session.backup.characters <= RESTORE_CHARACTERS_MAX) return DONE;
    session.backup = null;
    const limit = `The backup is larger than ${RESTORE_LIMIT}.`;
    return { kind: "refused", text: isValid ? limit : "A piece of the backup is empty or too long." };
  }

  #force(forecastId: string | null): AdminReply {
    const state = this.parts.rounds.current?.state;
    const availability = this.parts.availability();
    if (availability.state === "serving")
      return { kind: "refused", text: "The service is serving, so there is nothing to force." };
    if (state?.name !== "waiting")
      return availability.state === "waiting" ? cannotForce(availability.reason) : notYet(availability);
    const decision = decideForced(state.facts, this.parts.rules);
    if (decision.type !== "serve") return cannotForce(decision.reason);
    const forecast = forecastOf(state.facts, decision);
    if (forecastId === null) return resultOf(forecast);
    if (forecastId !== forecast.id)
      return { kind: "refused", text: "The service's members have changed. Run the command again." };
    this.parts.rounds.force();
    return resultOf(forecast);
  }

  #restore(session: Session, request: RestoreRequest, respond: Respond): void {
    const pieces = session.backup?.pieces ?? [];
    session.backup = null;
    const target = this.#restoreTarget(request);
    if ("kind" in target) {
      respond(target);
      return;
    }
    const { round, newest, isWaiting } = target;
    const { version } = newest.release;
    if (request.version > version)
      respond({
        kind: "refused",
        text: `The backup has version ${request.version}, but the service runs at version ${version}. Install version ${request.version} or a later one on all nodes, and start them all.`,
      });
    else if (!request.replacesData && isWaiting)
      respond({ kind: "hasData", text: "The service is waiting, and its nodes may have data." });
    else if (!request.replacesData && newest.history.length > 0) respond(HAS_DATA);
    else if (request.isDryRun) respond(resultOf({ keptFile: null }));
    else {
      session.restoration = new Restoration(
        round,
        this.parts,
        isWaiting ? newest : null,
        request,
        pieces,
        respond,
      );
      this.#restoration = session.restoration;
    }
  }

  /** Returns the round in which a restore can begin and the newest copy of that round, or why no restore can begin. */
  #restoreTarget(
    request: RestoreRequest,
  ): { round: RoundContext; newest: Copy; isWaiting: boolean } | AdminReply {
    const { rules, rounds } = this.parts;
    const round = rounds.current;
    const availability = this.parts.availability();
    if (this.restoration !== null)
      return { kind: "refused", text: "Another backup is being restored on this node." };
    if (round === null) return notYet(availability);
    const { context, state } = round;
    if (state.name === "waiting") {
      const decision = decideForced(state.facts, rules);
      if (decision.type !== "serve") return { kind: "notYet", text: decision.reason };
      // The absent nodes may just be starting, as in a new cluster. The service reaches its version when they are there.
      const needsAbsent = !request.replacesData || request.version > decision.copy.release.version;
      const advice = request.replacesData ? "" : " To restore without those nodes, add --force.";
      if (state.absent.length > 0 && needsAbsent)
        return {
          kind: "notYet",
          text: `The restore is waiting for ${describeNodes(state.absent)}.${advice}`,
        };
      return { round: context, newest: decision.copy, isWaiting: true };
    }
    if (state.name !== "serving" || availability.state !== "serving") return notYet(availability);
    const { serving, facts } = state;
    if (!serving.commit.isStoredByAll)
      return { kind: "notYet", text: "A node is still receiving the service's state." };
    const absent = rules.nodesMissingForRestore(facts, serving.plan.voters);
    if (absent.length === 0) return { round: context, newest: serving.copy, isWaiting: false };
    return {
      kind: "notYet",
      text: `The restore is waiting for ${describeNodes(absent)}, whose state could later be merged with the backup. Start all nodes, or remove those that are gone from the cluster.`,
    };
  }
}

function notYet(availability: Availability): AdminReply {
  return { kind: "notYet", text: "reason" in availability ? availability.reason : "" };
}

function cannotForce(reason: string): AdminReply {
  return { kind: "refused", text: `Forcing the service would not help. ${reason}` };
}

function responder(connection: ServerConnection, session: Session): Respond {
  let isAnswered = false;
  session.isAnswering = true;
  return ({ kind, text }) => {
    if (isAnswered) return;
    isAnswered = true;
    session.isAnswering = false;
    // No answer comes near the limit of a response: a piece is the longest, and other texts are cut to its length.
    const bytes = encodeText(
      responseHeader.size,
      kind === "result" ? text : text.slice(0, PIECE_CHARACTERS),
    )!;
    writeResponseHeader(bytes, ADMIN_REQUEST, ADMIN_CODES[kind]);
    connection.respond(bytes.length).write(0, bytes.subarray());
  };
}
