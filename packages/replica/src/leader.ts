import type { Cluster } from "@corosync/client";
import { abortable, CsError } from "@corosync/service";
import type { StateMachine } from "./application.ts";
import { type Replicated, type ReplicateOptions, replicate } from "./replicate.ts";

/** How often members check whether a candidate has gone. */
const WATCH_MS = 200;

interface Election {
  /** The member ids of the programs that want to lead. The first one is the leader. */
  readonly candidates: string[];
  token: number;
}

interface Candidacy {
  readonly stands?: string;
  readonly gone?: string;
}

/**
 * Each new leader gets a higher token. A token is at least the current time, so tokens keep growing even after all
 * members have ended and the state was lost.
 */
const election: StateMachine<Election, Candidacy, void> = {
  initial: () => ({ candidates: [], token: 0 }),
  apply: (state, { stands, gone }, { timeMs }) => {
    const [leader] = state.candidates;
    if (stands !== undefined && !state.candidates.includes(stands)) state.candidates.push(stands);
    const at = state.candidates.indexOf(gone ?? "");
    if (at >= 0) state.candidates.splice(at, 1);
    if (state.candidates[0] !== leader) state.token = Math.max(state.token + 1, timeMs);
  },
  version: "leader 1",
};

/** The result of `leader`. This program is the leader until `signal` aborts. */
export class Leadership implements AsyncDisposable {
  /** A fencing token, higher than that of every earlier leader. A shared resource can refuse lower tokens. */
  readonly token: number;
  /** Aborts when this program stops being the leader, because it resigned or its side lost the majority. */
  readonly signal: AbortSignal;
  readonly #end: (reason: string) => Promise<void>;

  /** @param end gives up the leadership */
  constructor(token: number, signal: AbortSignal, end: (reason: string) => Promise<void>) {
    this.token = token;
    this.signal = signal;
    this.#end = end;
  }

  /** Lets the next candidate lead. */
  resign(): Promise<void> {
    return this.#end("resigned");
  }

  /** Steps down at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.resign();
  }
}

/**
 * Resolves when this program becomes the leader of all programs that call this with the same name. The majority has one
 * leader at a time. A leader that is cut off notices it later than the others do, so pass `token` to the resource that
 * you control, and have it refuse lower tokens.
 * @throws the same errors as `replicate`
 */
export async function leader(
  cluster: Cluster,
  name: string,
  options: Omit<ReplicateOptions, "storage"> = {},
): Promise<Leadership> {
  const replicated = await replicate(cluster, `leader:${name}`, election, options);
  const life = new AbortController();
  let timer: NodeJS.Timeout | undefined;
  const end = async (reason: string): Promise<void> => {
    if (life.signal.aborted) return;
    clearInterval(timer);
    life.abort(new CsError("CS_ERR_NOT_EXIST", `leader of ${name}`, { advice: `This program ${reason}.` }));
    if (replicated.writable) await replicated.propose({ gone: replicated.id }).catch(() => undefined);
    await replicated.close();
  };
  const elected = new Promise<void>((resolve, reject) => {
    void replicated.ended.then(reject);
    let leads = false;
    const look = () => {
      letGo(replicated);
      const { state, id, writable } = replicated;
      if (!writable || life.signal.aborted) return;
      if (state.candidates[0] === id) {
        leads = true;
        resolve();
      } else if (leads) void end("was taken for gone");
      else if (!state.candidates.includes(id)) replicated.propose({ stands: id }).then(look, () => undefined);
    };
    timer = setInterval(look, WATCH_MS);
    look();
  });
  try {
    await abortable(elected, options.signal);
  } catch (error) {
    await end("gave up");
    throw error;
  }
  replicated.on("readOnly", () => void end("lost the majority"));
  return new Leadership(replicated.state.token, life.signal, end);
}

/** Proposes to remove a candidate that has gone. Only the first member does this. */
function letGo(replicated: Replicated<Election, Candidacy, void>): void {
  const { state, members, isFirst } = replicated;
  const gone = isFirst ? state.candidates.find((candidate) => !members.includes(candidate)) : undefined;
  if (gone !== undefined) replicated.propose({ gone }).catch(() => undefined);
}
