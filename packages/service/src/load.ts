// For the other packages of this project. It is an entry of its own, because clients must not bundle the process.

import type { ServicePackage, ServiceSettings } from "@corosync/engine";
import { abortable, whenAborted } from "@corosync/support";
import { DefinedEngine } from "./member/defined-engine.ts";
import { ProcessRunner } from "./process/process-runner.ts";

/**
 * Returns the `service` export of a module, for `createEngineOf`. The module is first imported in a process of its own,
 * where a service of `defineService` stays. Only one that has its own engine is then imported in this thread.
 * @param abandoned ends the wait, and the process if its engine will never be started
 * @throws the module's error; the signal's reason
 */
export async function loadServiceModule(
  url: string,
  settings: ServiceSettings,
  abandoned: AbortSignal,
): Promise<unknown> {
  const runner = new ProcessRunner(url, settings);
  whenAborted(abandoned, () => runner.stop());
  const outline = await abortable(runner.load(), abandoned).catch((error) => {
    runner.stop();
    throw error;
  });
  if (outline !== null)
    return { createEngine: () => new DefinedEngine(outline, runner) } satisfies ServicePackage;
  runner.stop();
  const { service } = await abortable(import(/* webpackIgnore: true */ url), abandoned);
  return service;
}
