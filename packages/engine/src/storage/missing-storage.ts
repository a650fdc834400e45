import type { ServiceEngine } from "../engine.ts";

/**
 * Checks the services of a node whose program has said nothing about storage, so that their data would stay in memory.
 *
 * @param advice a sentence that names the option to set
 * @throws TypeError if a service needs persistent storage
 */
export function checkMissingStorage(engines: readonly ServiceEngine[], advice: string): void {
  const name = engines.find(({ needsStorage }) => needsStorage)?.name;
  if (name !== undefined)
    throw new TypeError(
      `The service ${name} would lose acknowledged commands when this node restarts. ${advice}`,
    );
}
