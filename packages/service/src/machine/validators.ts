import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { ServiceDefinition } from "../definition/definition.ts";
import { invalid, TOO_LARGE_ARGUMENT } from "../protocol/invalid-argument.ts";
import { argumentOf, describeThrown, MAX_BYTES, operationOf } from "../protocol/requests.ts";
import type { Effects, Verdict } from "../protocol/tasks.ts";
import { deserialize, serialize } from "../values/state-slices.ts";
import { failureOf, noteMistake } from "./outcomes.ts";

/**
 * Runs a service's schemas in its state machine. A task cannot wait for an asynchronous schema, because the entries
 * behind the task would wait too. So the node asks again for such a verdict; see validation-queue.ts.
 */
export class Validators {
  /** The verdicts of asynchronous schemas, by the id of their task. */
  readonly #verdicts = new Map<number, Verdict>();

  /** @param schemas those of the definition that is running */
  constructor(public schemas: NonNullable<ServiceDefinition["schemas"]>) {}

  validate(id: number, text: string): Verdict {
    const name = operationOf(text);
    if (!Object.hasOwn(this.schemas, name)) return { text };
    const failed = (thrown: unknown): Verdict => {
      const outcome = failureOf(thrown);
      const effects: Effects = invalid([
        { message: `The schema has thrown an error: ${outcome.error.message}` },
      ]);
      if (outcome.isBug) noteMistake(effects, `The schema of ${name}`, outcome.error);
      return effects;
    };
    try {
      const result = this.schemas[name]!["~standard"].validate(deserialize(argumentOf(text)));
      if (!(result instanceof Promise)) return verdictOf(name, result);
      const pending: Verdict = { isPending: true };
      this.#verdicts.set(id, pending);
      void result
        .then((settled) => verdictOf(name, settled))
        .catch(failed)
        // A later round may have used the id again for another call.
        .then((verdict) => this.#verdicts.get(id) === pending && this.#verdicts.set(id, verdict));
      return pending;
    } catch (thrown) {
      return failed(thrown);
    }
  }

  /** Returns the verdict of an asynchronous schema. The verdict is forgotten if it is final, or if `isLast` is true. */
  verdict(id: number, isLast: boolean): Verdict {
    const verdict = this.#verdicts.get(id) ?? { isPending: true };
    if (isLast || !verdict.isPending) this.#verdicts.delete(id);
    return verdict;
  }

  reset(): void {
    this.#verdicts.clear();
  }
}

function verdictOf(name: string, result: StandardSchemaV1.Result<unknown>): Verdict {
  if (result.issues) return invalid(result.issues);
  try {
    const text = `${name} ${serialize(result.value)}`;
    return text.length > MAX_BYTES ? { reply: TOO_LARGE_ARGUMENT } : { text };
  } catch (error) {
    return invalid([{ message: `The schema's output cannot be sent. ${describeThrown(error).message}` }]);
  }
}
