/** The time of something that is not due. It is infinite, so comparisons need no special case. */
export const NEVER = Number.POSITIVE_INFINITY;

/** The time of something that has not happened. It is infinite for the same reason. */
export const LONG_AGO = Number.NEGATIVE_INFINITY;
