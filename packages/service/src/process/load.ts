// For the other packages of this project. It is an entry of its own, because clients must not bundle the process.
import { abortable, whenAborted } from "@corosync/codec/internal";
import { pause } from "../client/pause.ts";
import { DefinedEngine } from "../defined/defined-engine.ts";
import type { ServiceOutline } from "../defined/definition.ts";
import type { LateService } from "../late-service.ts";
import type { ServicePackage, ServiceSettings } from "../service-package.ts";
import { limitOf, ProcessRunner } from "./process-runner.ts";

/**
 * A healthy module loads sooner, even while its host boots. A mistake in it then fails the start, its service needs no
 * further ring, and it may have an engine of its own, which cannot be added later.
 */
const DEFAULT_START_WAIT_MS = 5000;

/**
 * Returns the `service` export of a module, for `createEngineOf`. The module is first imported in a process of its own,
 * where a service of `defineService` stays. Only one that has its own engine is then imported in this thread. If the
 * first import takes longer than `start_wait`, the result is `late`, and the node starts without waiting for it.
 * @param abandoned ends the wait, and the process if its engine will never be started
 * @throws the module's error; the signal's reason
 */
export async function loadServiceModule(
  url: string,
  settings: ServiceSettings,
  abandoned: AbortSignal,
): Promise<{ readonly service: unknown } | { readonly late: LateService }> {
  const waitMs = limitOf(settings, "start_wait", DEFAULT_START_WAIT_MS);
  const runner = new ProcessRunner(url, settings);
  whenAborted(abandoned, () => runner.stop());
  const { importing, loaded } = runner.load();
  const decided = new AbortController();
  const timedOut = importing.then(() => pause(waitMs, decided.signal)).then(() => "late" as const);
  try {
    const outline = await abortable(Promise.race([loaded, timedOut]), abandoned);
    if (outline === "late") return { late: lateService(url, runner, loaded) };
    if (outline !== null)
      return { service: { createEngine: () => new DefinedEngine(outline, runner) } satisfies ServicePackage };
  } catch (error) {
    runner.stop();
    throw error;
  } finally {
    decided.abort();
  }
  runner.stop();
  const { service } = await abortable(import(/* webpackIgnore: true */ url), abandoned);
  return { service };
}

function lateService(
  url: string,
  runner: ProcessRunner,
  firstAttempt: Promise<ServiceOutline | null>,
): LateService {
  const begun = [firstAttempt];
  return {
    url,
    async load() {
      const outline = await (begun.pop() ?? runner.load().loaded);
      if (outline !== null) return new DefinedEngine(outline, runner);
      // Importing it in this thread would stall the ring, and its engine would have missed the node's earlier rings.
      throw new Error(
        "it exports no service of defineService. If it has its own engine, raise start_wait and restart this node",
      );
    },
    abandon: () => runner.stop(),
  };
}
