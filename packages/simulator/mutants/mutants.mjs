// @ts-check
/**
 * The mutants. The text `from` must occur exactly once in `file`, a path below packages/.
 *
 * @typedef {{ name: string, file: string, from: string, to: string }} Mutant
 */

const ring = "totem/src/ring";
const group = "totem/src/group";
const cpg = "cpg/src/engine";
const votes = "votequorum/src/engine";
const knet = "knet/src";
const replica = "replica/src";

// These mutants are left out, because a cluster of our nodes behaves the same with and without them:
// - leftovers of the synchronization lost: CPG's requests wait until the synchronization ends, and its own messages are
//   all delivered before that, so nothing is ever left over;
// - joinlist of an aborted synchronization kept: both `abort` and `init` empty the list;
// - leave leaves the joinlist entry: leaves wait for the end of the synchronization, so none comes between a joinlist
//   and its use, unless a node of C Corosync sends it;
// - multicast without room dropped: requests are held once the queue is 75 % full, and the longest message fits into
//   the rest;
// - a replica keeps a ring's last messages that only its side received: this needs a gap in those messages, which is
//   rare in whole clusters. The tests of replicas create many such gaps;
// - a replica votes for two in one term: both rounds would have to be aborted at the same moment;
// - a replica votes with a directory from a backup: the others would have to be down and behind at the same moment.
//   The tests of replicas arrange that.

/** @type {readonly Mutant[]} */
export const mutants = [
  mutant(
    "retransmission skipped",
    `${ring}/retransmission.ts`,
    "      sendStored(core, store, copies);\n",
    "",
  ),
  mutant(
    "wrong packet retransmitted",
    `${ring}/retransmission.ts`,
    "store.locate(seq)) {",
    "store.locate((seq - 1) >>> 0)) {",
  ),
  mutant("request list never filled", `${ring}/retransmission.ts`, "    entries++;\n", ""),
  mutant(
    "first hole never requested",
    `${ring}/retransmission.ts`,
    "let seq = (core.messages.aru + 1) >>> 0; sequenceAtMost",
    "let seq = (core.messages.aru + 2) >>> 0; sequenceAtMost",
  ),
  mutant(
    "aru off by one",
    `${ring}/ring-state.ts`,
    "      if (!store.has(next)) return;\n      this.aru = next;",
    "      this.aru = next;\n      if (!store.has(next)) return;",
  ),
  mutant(
    "freed one too many",
    `${ring}/delivery.ts`,
    "messages.release(releaseTo);",
    "messages.release(releaseTo + 1);",
  ),
  mutant(
    "freed by this node's own aru",
    `${ring}/delivery.ts`,
    "let releaseTo = tokenAru;",
    "let releaseTo = core.messages.highDelivered;\n  core.rotation.lastAru = releaseTo;\n  void tokenAru;",
  ),
  mutant(
    "delivered across a hole",
    `${ring}/delivery.ts`,
    "if (!regular.locate(seq)) return;",
    "if (!regular.locate(seq)) {\n      core.messages.highDelivered = seq;\n      continue;\n    }",
  ),
  mutant("sequence compared wrongly", `${ring}/sequence.ts`, "  return a < b;", "  return a <= b;"),
  mutant(
    "messages behind holes of all senders",
    `${ring}/delivery.ts`,
    "if (core.recovery.transitionalMembers.includes(systemFrom)) deliver",
    "if (systemFrom >= 0) deliver",
  ),
  mutant(
    "messages behind holes dropped at some",
    `${ring}/delivery.ts`,
    "if (core.recovery.transitionalMembers.includes(systemFrom)) deliver",
    "if (core.nodeId !== 2 && core.recovery.transitionalMembers.includes(systemFrom)) deliver",
  ),
  mutant(
    "old messages after the regular configuration",
    `${ring}/operational.ts`,
    "  core.waitingTransAck = true;\n  deliverBehindHoles(core);",
    "  core.waitingTransAck = true;",
  ),
  mutant(
    "old messages before the transitional configuration skipped",
    `${ring}/operational.ts`,
    "messages.highSeqReceived = core.oldRing.highSeqReceived;\n  deliverReceived(core);",
    "messages.highSeqReceived = core.oldRing.highSeqReceived;",
  ),
  mutant(
    "recovered messages not taken over",
    `${ring}/operational.ts`,
    "  takeRecoveredMessages(core);\n\n",
    "\n",
  ),
  mutant(
    "last recovered message not taken over",
    `${ring}/operational.ts`,
    "i <= count; i++",
    "i < count; i++",
  ),
  mutant(
    "recovery sends nothing",
    `${ring}/recovery.ts`,
    "if (core.messages.regular.has(seq)) recovery.queue.push(seq);",
    "void seq;",
  ),
  mutant(
    "recovery range begins one late",
    `${ring}/recovery.ts`,
    "for (let i = 1; i <= range; i++)",
    "for (let i = 2; i <= range; i++)",
  ),
  mutant(
    "recovery ends before all have it",
    `${ring}/recovery.ts`,
    "recovery.retransFlgCount >= 3 && allReceived",
    "recovery.retransFlgCount >= 1",
  ),
  mutant(
    "transitional members of other rings",
    `${ring}/recovery.ts`,
    "return position >= 0 && sameRing(oldRings[position]!, core.oldRing.id);",
    "return position >= 0;",
  ),
  mutant(
    "recovered message of another ring taken",
    `${ring}/operational.ts`,
    "    if (!isRingIdAt(view, inner + Mcast.ringIdAt, oldRing.id)) continue;\n",
    "",
  ),
  mutant(
    "service messages split over packets",
    `${group}/packer.ts`,
    "      if (length > room && count > 0 && fifo.isWhole(count) && length <= budget - 2) break;\n",
    "",
  ),
  mutant(
    "old ring saved anew",
    `${ring}/ring-core.ts`,
    "if (this.#oldRing === null) this.#saveOldRing();",
    "this.#saveOldRing();",
  ),
  mutant(
    "received flag not cleared",
    `${ring}/commit.ts`,
    "entry.received = false;",
    "entry.received = true;",
  ),
  mutant(
    "ring sequence not raised",
    `${ring}/gather.ts`,
    "core.tokenRingSequence + 4",
    "core.ringId.sequence",
  ),
  mutant(
    "consensus expiry marks nobody failed",
    `${ring}/gather.ts`,
    "  addAll(gather.failed, silent);\n  noteSilent(core, silent);\n",
    "  void silent;\n  void noteSilent;\n",
  ),
  mutant(
    "foreign traffic ignored",
    `${ring}/gather.ts`,
    '  if (core.state === "operational") {\n    if (isBeingInstalled',
    '  if (core.state === "recovery") {\n    if (isBeingInstalled',
  ),
  mutant(
    "duplicate tokens accepted",
    `${ring}/token-visit.ts`,
    "  if (sequenceAtMost(packet.u32(OrfToken.tokenSeqAt), rotation.tokenSeq)) return null;\n",
    "",
  ),
  mutant(
    "token of another ring accepted",
    `${ring}/token-visit.ts`,
    "  if (!isRingIdAt(packet.view, packet.offset + OrfToken.ringIdAt, core.ringId)) {",
    "  if (packet.length < 0) {",
  ),
  mutant(
    "token not retransmitted",
    `${ring}/token-timing.ts`,
    "  sendTokenAgain(core);\n  armRetransmit(core);",
    "  armRetransmit(core);",
  ),
  mutant(
    "held token not woken",
    `${ring}/token-timing.ts`,
    "  if (!core.hold.needsRequest) return;\n",
    "  if (core.hold.isEarly || !core.hold.needsRequest) return;\n",
  ),
  mutant(
    "token sequence not counted",
    `${ring}/token-visit.ts`,
    "token.setUint32(OrfToken.seqAt, (tokenSeq + sent.fresh) >>> 0, true);",
    "token.setUint32(OrfToken.seqAt, tokenSeq, true);",
  ),
  mutant(
    "assembly family switched late",
    `${group}/totem-groups.ts`,
    "    this.#assemblingTransitional = false;\n",
    "",
  ),
  mutant(
    "assemblies of the departed kept",
    `${group}/totem-groups.ts`,
    "      this.#normalAssemblies.delete(nodeId);\n      this.#transitionalAssemblies.delete(nodeId);",
    "      void nodeId;",
  ),
  mutant(
    "fragment order not checked",
    `${group}/assembly.ts`,
    "if (!this.#throwAway && continuation === this.#lastFragment) {",
    "if (!this.#throwAway && continuation >= 0) {",
  ),
  mutant(
    "process list not sorted by pid",
    `${cpg}/process-list.ts`,
    "other.pid <= pid)) low",
    "other.pid >= pid)) low",
  ),
  mutant(
    "processes of departed nodes kept",
    `${cpg}/ring-state.ts`,
    "left.includes(process.nodeId)),",
    "left.includes(-process.nodeId)),",
  ),
  mutant(
    "joinlist not sent",
    `${cpg}/ring-state.ts`,
    "from < own.length; from += capacity",
    "from < 0; from += capacity",
  ),
  mutant(
    "death of a client not reported",
    `${cpg}/cpg-engine.ts`,
    "this.#departures?.add(pid, group);",
    "void pid;",
  ),
  mutant(
    "a client that dies while leaving leaves twice",
    `${cpg}/cpg-engine.ts`,
    ' && state !== "leaveStarted"',
    "",
  ),
  mutant(
    "leaves not held while synchronizing",
    `${cpg}/departures.ts`,
    "if (host.synchronizing && behaviour.holdLeavesWhileSynchronizing) return true;",
    "if (host.synchronizing && !behaviour.holdLeavesWhileSynchronizing) return true;",
  ),
  mutant(
    "message delivered to one receiver only",
    `${cpg}/multicast.ts`,
    "for (let i = 0; i < receivers.length; i++) {",
    "for (let i = 0; i < 1; i++) {",
  ),
  mutant(
    "majority off by one",
    `${votes}/shared-verdict.ts`,
    "if (votes * 2 !== expected) return votes * 2 > expected;",
    "if (votes * 2 !== expected) return votes * 2 + 1 >= expected;",
  ),
  mutant(
    "wait_for_all forgotten",
    `${votes}/shared-verdict.ts`,
    "if (!this.options.waitForAll || this.#released",
    "if (this.options.waitForAll || this.#released",
  ),
  mutant(
    "tie broken for both halves",
    `${votes}/shared-verdict.ts`,
    "return goesOn && this.#members.includes(tieWinner(tieBreaker, nodeIds));",
    "return goesOn;",
  ),
  mutant(
    "a minority stays quorate without descending from a quorate ring",
    `${votes}/shared-verdict.ts`,
    "this.#isEnough(votes, expected) && this.#descends();",
    "this.#isEnough(votes, expected);",
  ),
  mutant(
    "two_node forgotten",
    `${votes}/shared-verdict.ts`,
    "if (twoNode && this.#members.length <= 2) return votes > 0;",
    "",
  ),
  mutant(
    "no decision at the end of the synchronization",
    `${votes}/synchronization.ts`,
    "    decision.recalculate();\n    decision.report();",
    "    if (state.members.length > 2) decision.recalculate();\n    if (state.members.length !== 2) decision.report();",
  ),
  mutant(
    "replica: acknowledged by one member alone",
    `${replica}/protocol/replica.ts`,
    "this.#copy.log.commitTo(progress.commitIndex(this.#group.members));",
    "this.#copy.log.commitTo(Math.max(progress.commitIndex(this.#group.members), this.#copy.log.lastIndex));",
  ),
  mutant(
    "replica: half is a majority",
    `${replica}/protocol/voters.ts`,
    "return count * 2 > votes.length;",
    "return count * 2 >= votes.length;",
  ),
  mutant(
    "replica: commands that a snapshot may hold are sent again",
    `${replica}/protocol/proposals.ts`,
    'for (const proposal of this.#takeSent()) proposal.settle("unknown");',
    "this.queued.push(...this.#takeSent());",
  ),
  mutant(
    "replica: any log goes on",
    `${replica}/protocol/election.ts`,
    "    const electors = electorsOf(base, reports);\n    if (electors !== null) return continueEpoch(input, base, electors);",
    "    const electors = electorsOf(base, reports);\n    if (electors !== null) return continueEpoch(input, holders.at(-1)!, electors);",
  ),
  mutant(
    "replica: forgets what comes during a transfer",
    `${replica}/protocol/recovery.ts`,
    "    this.held?.push({ sender, message });\n",
    "",
  ),
  mutant(
    "replica: expectations are not checked",
    `${replica}/store/store-state.ts`,
    "for (const [key, revision] of expected) {",
    "for (const [key, revision] of expected.slice(1)) {",
  ),
  mutant(
    "replica: acknowledges what is still being written",
    `${replica}/protocol/commit.ts`,
    "this.hasDisk ? this.log.durableIndex : this.log.lastIndex",
    "this.log.lastIndex",
  ),
  mutant(
    "replica: reads do not wait for the ring",
    `${replica}/protocol/replica.ts`,
    "return this.#reads.request();",
    "return 0;",
  ),
  mutant(
    "replica: stays writable without a majority",
    `${replica}/protocol/availability.ts`,
    "wasWritable && isBrief && nowMs - this.#writableMs < GRACE_MS",
    "wasWritable",
  ),
  mutant(
    "replica: a record is not synced",
    `${replica}/storage/log-storage.ts`,
    "await directory.sync();",
    "await null;",
  ),
  mutant(
    "replica: the fastest clock sets the time",
    `${replica}/protocol/election.ts`,
    "times[(times.length - 1) >> 1]!",
    "times.at(-1)!",
  ),
  mutant(
    "window takes messages twice",
    `${knet}/receive-window.ts`,
    "if (behind < WINDOW) return messages[sequence % WINDOW] === 0;",
    "if (behind < WINDOW) return true;",
  ),
  mutant(
    "window never makes room",
    `${knet}/receive-window.ts`,
    "    else this.#forgetBetween((newest + 1) % WINDOW, sequence % WINDOW);\n",
    "",
  ),
  mutant(
    "fragments in the wrong order",
    `${knet}/reassembly.ts`,
    "const at = (fragment - 1) * this.#fragmentBytes;",
    "const at = (isLast ? fragment - 1 : fragment % (this.#fragments - 1)) * this.#fragmentBytes;",
  ),
  mutant(
    "last fragment forgotten when it comes first",
    `${knet}/reassembly.ts`,
    "      this.bytes.set(early, lastAt);\n",
    "",
  ),
  mutant(
    "fragments counted twice",
    `${knet}/reassembly.ts`,
    " || this.#has[fragment] === 1) return false;",
    ") return false;",
  ),
  mutant(
    "path MTU not lowered",
    `${knet}/path-mtu.ts`,
    "    this.passingBytes = this.#limits.leastBytes;\n    this.#searching = true;",
    "    this.#searching = true;",
  ),
  mutant(
    "link up after one answer",
    `${knet}/link.ts`,
    "return this.#answers > pongCount;",
    "return pongCount > 0;",
  ),
  mutant(
    "link never down",
    `${knet}/link.ts`,
    "return this.#answeredMs >= 0 && nowMs - this.#answeredMs >= timeoutMs;",
    "return nowMs < -timeoutMs;",
  ),
  mutant(
    "answers ignored while a link is up",
    `${knet}/link.ts`,
    "    this.#answeredMs = nowMs;\n",
    "    if (!this.connected) this.#answeredMs = nowMs;\n",
  ),
  mutant(
    "priority of links ignored",
    `${knet}/host.ts`,
    "b.times.priority > a.times.priority ? b : a",
    "b.times.priority < 0 ? b : a",
  ),
  mutant(
    "dead link still used for messages to all",
    `${knet}/knet-core.ts`,
    "if (changed.length > 0 || isNewTopology)",
    "if (this.#routes.length === 0 || isNewTopology)",
  ),
  mutant(
    "failures: witnesses not asked",
    `${ring}/failure-detector.ts`,
    "dissenters.length > 0 ? []",
    "false ? []",
  ),
  mutant(
    "failures: a node that is heard stays unresponsive",
    `${ring}/failure-detector.ts`,
    "    record.heardMs = nowMs;\n    record.report = report;",
    "    record.report = report;",
  ),
  mutant(
    "failures: an idle node is not waited for",
    `${ring}/failure-detector.ts`,
    ", this.#idleUntilMs + this.#graceMs)",
    ")",
  ),
  mutant(
    "failures: the minority does not notice first",
    `${ring}/failure-detector.ts`,
    "nowMs - record.confirmedMs >= part * timeoutMs",
    "nowMs - record.heardMs >= 1.1 * timeoutMs",
  ),
  mutant(
    "failures: a node accuses others after its own pause",
    `${ring}/failure-detector.ts`,
    "return nowMs - this.#pollMs > POLL_MS;",
    "return false;",
  ),
  mutant(
    "failures: the failure timeout applies with a C member",
    `${ring}/failure-detector.ts`,
    "all.includes(0) ? 0 : Math.max(...all)",
    "Math.max(...all)",
  ),
  mutant(
    "failures: late rotations are measured",
    `${ring}/rtt-estimator.ts`,
    "const isLate = this.#ptoCount > 0;",
    "const isLate = false;",
  ),
  mutant(
    "failures: the estimate never follows a slower path",
    `${ring}/rtt-estimator.ts`,
    "isLate && ++this.#lateRotations < LATE_ROTATIONS",
    "isLate",
  ),
  mutant(
    "failures: fragments are sent once under loss",
    `${ring}/retransmission.ts`,
    "if (!behaviour.repairEarly) return 1;",
    "return 1;",
  ),
  mutant(
    "failures: a visit fills a slow line",
    `${ring}/congestion-window.ts`,
    "startsSlowly ? INITIAL_BYTES : Infinity",
    "Infinity",
  ),
  mutant(
    "failures: a member that does not answer is excluded without warning",
    `${ring}/liveness.ts`,
    'if (core.state === "operational") endRing(core, failures);\n  else if (nowMs - gather.startedMs >= GATHER_PART * detector.timeoutMs) ',
    "",
  ),
  mutant(
    "failures: a lossy link is not avoided",
    `${knet}/host.ts`,
    "lost[i]! >= 2 * least + LOSSY_PINGS",
    "false",
  ),
  mutant(
    "failures: a refusing link is not avoided",
    `${knet}/host.ts`,
    'preferred(connected, "isRefused")',
    "connected",
  ),
  mutant(
    "failures: loss is mistaken for a smaller path MTU",
    `${knet}/path-mtu.ts`,
    "this.#losses === 0 ? 1 : REPEAT_COPIES",
    "1",
  ),

  // These break no property. Only the comparison with C finds them.
  mutant(
    "differential: a closed port is always trusted",
    `${ring}/liveness.ts`,
    'evidence === "refused" && !core.config.trustPortUnreachable',
    "false",
  ),
  mutant(
    "differential: a complete partition is taken for a partial one",
    `${ring}/operational.ts`,
    "  forgetAbsent(core);\n",
    "",
  ),
  mutant(
    "differential: packets are short",
    `${ring}/multicast.ts`,
    "core.netMtuBytes)",
    "core.behaviour.repairEarly ? 1200 : core.netMtuBytes)",
  ),
  mutant(
    "differential: the token is held early on long lines",
    `${ring}/token-hold.ts`,
    "rtt.smoothedMs(1) < HOP_MAX_MS",
    "true",
  ),
  mutant(
    "differential: the choice of links ignores delay",
    `${knet}/host.ts`,
    "isAsFast(rttsMs[other]!, rttsMs[i]!)",
    "true",
  ),
  mutant(
    "differential: a restarted daemon is not waited for",
    `${ring}/failure-detector.ts`,
    "!mayRejoin && ",
    "",
  ),
];

/**
 * @param {string} name
 * @param {string} file
 * @param {string} from
 * @param {string} to
 * @returns {Mutant}
 */
function mutant(name, file, from, to) {
  return { name, file, from, to };
}
