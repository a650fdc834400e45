import * as v from "valibot";

/** The default time limit of a request. It outlasts the exclusion of an embedded node several times. */
export const WAIT_MS = 5000;
/** The longest delay of a Node timer. */
const WAIT_MAX_MS = 2 ** 31 - 1;

export const WAIT_MS_SCHEMA = v.message(
  v.pipe(v.number(), v.gtValue(0), v.maxValue(WAIT_MAX_MS)),
  `positive and at most ${WAIT_MAX_MS}`,
);
