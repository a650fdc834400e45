/** The arrival of a token at a host. */
export interface TokenArrival {
  /** Milliseconds since 1970. */
  readonly timeMs: number;
  /** Counts the hops of the token on its ring. */
  readonly tokenSeq: number;
}

/** Reads the output of token-watch; lines that are not about a token are left out. */
export function tokenArrivals(lines: readonly string[]): TokenArrival[] {
  return lines.flatMap((line) => {
    const parts = /^token (\d+\.\d+) (\d+)$/.exec(line);
    return parts === null ? [] : [{ timeMs: Number(parts[1]) * 1000, tokenSeq: Number(parts[2]) }];
  });
}

/** The times from one arrival to the next within a span, in milliseconds. A token that was sent again counts once. */
export function rotationTimes(arrivals: readonly TokenArrival[], fromMs: number, toMs: number): number[] {
  const times: number[] = [];
  let before: TokenArrival | undefined;
  for (const arrival of arrivals) {
    if (arrival.tokenSeq === before?.tokenSeq) continue;
    if (before !== undefined && before.timeMs >= fromMs && arrival.timeMs <= toMs)
      times.push(arrival.timeMs - before.timeMs);
    before = arrival;
  }
  return times;
}
