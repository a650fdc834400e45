// Many mutants leave a call unanswered. Its test then fails after a number of turns of the event loop, which a busy
// machine does not change, and not at the much later time limit of StrykerJS.
import { aroundEach } from "vitest";

const { maxTurns } = JSON.parse(process.env.MUTATION_AREA);

aroundEach((runTest) => {
  let interval;
  let turns = 0;
  const stuck = new Promise((_, reject) => {
    interval = setInterval(() => ++turns > maxTurns && reject(new Error("The test is stuck.")), 1);
  });
  return Promise.race([runTest(), stuck]).finally(() => clearInterval(interval));
});
