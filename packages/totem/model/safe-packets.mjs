// @ts-check
// Part of `npm test -- model`: it checks the rule for safe packets (spec totem 11.5) in every state of a small ring.
//
// A packet may reach each member at any time, or never. The representative may hold the token, and resume its visit any
// number of times. C's members set the aru by the same rule and never resume, so their runs are included. Copies of a
// token are left out: a member accepts each token_seq once, and the representative does not resume after it has sent one.

/**
 * @typedef {object} State
 * @property {number} holder the member that has the token
 * @property {"arrived" | "held"} phase whether its visit is still to come
 * @property {number} seq the token's highest sequence number
 * @property {number} aru the token's aru
 * @property {number | null} aruAddr the member that has lowered it
 * @property {number[]} received each member's own aru
 * @property {number} forwardedAru the aru with which the observer last forwarded the token
 *
 * @typedef {object} Rule
 * @property {(state: State) => number} safeSeq as `noteSafe` in delivery.ts
 * @property {(state: State) => boolean} mayResume as `releaseToken` in token-visit.ts
 *
 * @typedef {object} Search
 * @property {Rule} rule
 * @property {number} members
 * @property {number} packets
 * @property {number} observer the member whose verdicts are checked; one at a time keeps the states few
 */

const REPRESENTATIVE = 0;
const RINGS = [
  { members: 3, packets: 5 },
  { members: 4, packets: 4 },
  { members: 5, packets: 3 },
];

/** @type {Rule} */
const RULE = {
  safeSeq: ({ aru, forwardedAru }) => Math.min(aru, forwardedAru),
  mayResume: ({ aruAddr }) => aruAddr !== REPRESENTATIVE,
};

/** The wrong rules show that the search can fail. @type {{ name: string, rule: Rule, expected: string }[]} */
const CHECKS = [
  { name: "safe-packets", rule: RULE, expected: "holds" },
  { name: "resumes-after-lowering", rule: { ...RULE, mayResume: () => true }, expected: "is violated" },
  {
    name: "safe-one-visit-early",
    rule: { ...RULE, safeSeq: (state) => state.forwardedAru },
    expected: "is violated",
  },
];

/**
 * The holder sends the packets up to `seq`, and sets the token's aru.
 *
 * @param {Search} search
 * @param {State} state
 * @param {number} seq
 * @returns {State}
 */
function visit({ members, observer }, state, seq) {
  const { holder, received } = state;
  const ownAru = received[holder] === state.seq ? seq : Number(received[holder]);
  const next = { ...state, seq, received: received.with(holder, ownAru) };
  if (ownAru < state.aru || state.aruAddr === holder || state.aruAddr === null) {
    next.aru = ownAru;
    next.aruAddr = ownAru === seq ? null : holder;
  }
  if (holder === observer) next.forwardedAru = next.aru;
  return holder === REPRESENTATIVE ? { ...next, phase: "held" } : { ...next, holder: (holder + 1) % members };
}

/** @param {Search} search @param {State} state @returns {Generator<State>} */
function* successors(search, state) {
  for (const [member, aru] of state.received.entries())
    if (aru < state.seq) yield { ...state, received: state.received.with(member, aru + 1) };
  if (state.phase === "held") yield { ...state, phase: "arrived", holder: REPRESENTATIVE + 1 };
  if (state.phase === "arrived" || search.rule.mayResume(state))
    for (let seq = state.seq; seq <= search.packets; seq++) yield visit(search, state, seq);
}

/** Looks for a state in which the observer calls a packet safe that a member lacks. @param {Search} search */
function explore(search) {
  const received = Array(search.members).fill(0);
  /** @type {State} */
  const first = {
    holder: REPRESENTATIVE,
    phase: "arrived",
    seq: 0,
    aru: 0,
    aruAddr: null,
    received,
    forwardedAru: 0,
  };
  const states = new Map([[JSON.stringify(first), first]]);
  // The loop also reaches the states that it adds.
  for (const state of states.values()) {
    const isJudged = state.holder === search.observer && state.phase === "arrived";
    if (isJudged && search.rule.safeSeq(state) > Math.min(...state.received))
      return { count: states.size, violation: state };
    for (const next of successors(search, state)) states.set(JSON.stringify(next), next);
  }
  return { count: states.size, violation: null };
}

for (const { name, rule, expected } of CHECKS) {
  for (const ring of RINGS) {
    const results = Array.from({ length: ring.members }, (_, observer) =>
      explore({ ...ring, rule, observer }),
    );
    const violation = results.find((result) => result.violation !== null)?.violation;
    const verdict = violation ? "is violated" : "holds";
    const count = results.reduce((sum, result) => sum + result.count, 0);
    const outcome = verdict === expected ? "as expected" : `FAILED ${JSON.stringify(violation) ?? ""}`;
    console.log(
      `${name.padEnd(22)}${`${count}`.padStart(9)} states  ${verdict} with ${ring.members} members, ${outcome}`,
    );
    if (verdict !== expected) process.exitCode = 1;
  }
}
