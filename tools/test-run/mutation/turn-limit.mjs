// Many mutants leave a call unanswered. Its test then fails after a number of turns of the event loop, which a busy
// machine does not change, and not at the much later time limit of StrykerJS.
import { beforeEach } from "vitest";
// `TestRunner.setTestFn`, which is to replace this entry, has no effect in vitest 4.1.
import { getFn, setFn } from "vitest/suite";

const { maxTurns } = JSON.parse(process.env.MUTATION_AREA);

beforeEach(({ task }) => {
  const test = getFn(task);
  setFn(task, () => {
    let interval;
    let turns = 0;
    const stuck = new Promise((_, reject) => {
      interval = setInterval(() => ++turns > maxTurns && reject(new Error("The test is stuck.")), 1);
    });
    return Promise.race([test(), stuck]).finally(() => clearInterval(interval));
  });
});
