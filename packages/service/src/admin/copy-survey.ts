/**
 * Finds out whether a node that is not serving can nevertheless give a complete backup.
 *
 * When the disks are full, no round can store its start, although the state in memory is intact. But the nodes have
 * withdrawn one after another, so this node may lack the last commands. It therefore asks all nodes of the ring for their
 * announcements, including the nodes that have withdrawn, and decides as a round would. Every command that was
 * acknowledged before the question is in the copies that such a round would choose.
 */
import { describeNodes } from "@corosync/engine/internal";
import { contains } from "../plan/history.ts";
import { decide, type PlanRules } from "../plan/plan.ts";
import { type Announced, idsOf, type RoundFacts } from "../plan/round-facts.ts";
import type { Member } from "../protocol/caller.ts";
import type { Announcement, SurveyMessage } from "../protocol/messages.ts";
import type { RingChannel } from "../rounds/ring-channel.ts";

/** Why this node's copy may lack acknowledged commands, or null if the copy has them all. */
type Doubt = string | null;

interface Question {
  readonly heard: Announced[];
  readonly answer: (doubt: Doubt) => void;
}

interface SurveyParts {
  readonly outline: RoundFacts["outline"];
  readonly rules: PlanRules;
  readonly self: Member;
  readonly channel: Pick<RingChannel, "view" | "send">;
  describe(): Announcement;
}

const RING_CHANGED = "The cluster's membership is changing.";

export class CopySurvey {
  #lastNumber = 0;
  readonly #open = new Map<number, Question>();

  constructor(private readonly parts: SurveyParts) {}

  /** Calls `answer` when all nodes have replied, which they do without their disks, or when the ring ends. */
  ask(answer: Question["answer"]): void {
    const { channel } = this.parts;
    if (channel.view.stage !== "running") answer(RING_CHANGED);
    else {
      this.#open.set(++this.#lastNumber, { heard: [], answer });
      channel.send({ type: "survey", number: this.#lastNumber });
    }
  }

  deliver(nodeId: number, message: SurveyMessage): void {
    const { channel, self, describe } = this.parts;
    const { number } = message;
    if (message.type === "survey") {
      channel.send({ type: "surveyReply", to: nodeId, number, announcement: describe() });
      return;
    }
    const question = message.to === self.nodeId ? this.#open.get(number) : undefined;
    if (question?.heard.push({ ...message.announcement, nodeId }) !== channel.view.peers.size) return;
    this.#open.delete(number);
    question.answer(this.#doubtAfter(question.heard.sort((a, b) => a.nodeId - b.nodeId)));
  }

  ringEnded(): void {
    for (const { answer } of this.#open.values()) answer(RING_CHANGED);
    this.#open.clear();
  }

  #doubtAfter(members: readonly Announced[]): Doubt {
    const { outline, rules, self, channel } = this.parts;
    const { withoutService, withOtherFormat, sequence } = channel.view;
    const facts = { outline, members, epoch: { sequence, round: 0, id: "survey" } };
    const decision = decide(
      { ...facts, withoutService: [...withoutService], withOtherFormat: [...withOtherFormat] },
      rules,
    );
    if (decision.type !== "serve") return decision.reason;
    const { loss, epoch } = decision.copy;
    if (loss?.epoch.id === epoch.id) return "No node is known to have all acknowledged commands.";
    const complete = members.filter(
      ({ nodeId, copy: own }) =>
        own !== null &&
        !decision.difference?.replaced.includes(nodeId) &&
        decision.parts.every(({ copy }) => contains(own.history, copy?.history ?? [])) &&
        (own.loss?.epoch.id ?? null) === (loss?.epoch.id ?? null),
    );
    if (idsOf(complete).includes(self.nodeId)) return null;
    const advice =
      complete.length > 0 ? ` Run the command on ${describeNodes(idsOf(complete.slice(0, 1)))}.` : "";
    return `This node's copy may lack acknowledged commands.${advice}`;
  }
}
