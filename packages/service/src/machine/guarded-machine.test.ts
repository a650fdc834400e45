import { expect, it } from "vitest";
import { SEED } from "../../test/list-machine.ts";
import type { ServiceDefinition } from "../definition/definition.ts";
import type { Task } from "../protocol/tasks.ts";
import { serialize } from "../values/state-slices.ts";
import { GuardedMachine } from "./guarded-machine.ts";

it("a query that changes a buffer and then hangs leaves the state and the globals as they were", () => {
  const definition: ServiceDefinition<{ bytes: Buffer }> = {
    name: "bytes",
    id: 20,
    initial: () => ({ bytes: Buffer.of(1) }),
    commands: { read: ({ bytes }) => bytes[0] },
    queries: {
      hang({ bytes }) {
        for (;;) bytes.fill(2);
      },
    },
  };
  const machine = new GuardedMachine(
    definition as unknown as ServiceDefinition,
    new Map(),
    50,
    () => undefined,
  );
  const run = (task: Task) => machine.run([task], 0)[0];
  const view = { epochId: "epoch", members: [], operations: ["read", "hang"] };
  const entry = { nowMs: 0, seed: SEED };
  const builtInDate = Date;
  run({ type: "start", view, culprits: [], ...entry });

  expect(run({ type: "query", text: `hang ${serialize(undefined)}` })).toMatchObject({
    reply: { kind: "thrown", text: expect.stringContaining("did not return within 50 ms") },
  });
  expect(Date).toBe(builtInDate);
  expect(
    run({
      type: "command",
      text: `read ${serialize(undefined)}`,
      caller: "1.7.1",
      needsReply: true,
      ...entry,
    }),
  ).toMatchObject({ reply: { kind: "result", text: serialize(1) } });
});
