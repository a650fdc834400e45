/**
 * thread-program.mjs SCENARIO RING_ID_DIRECTORY PORT
 *
 * Nodes in threads of their own, from the build as users have it. Prints what happened, as JSON.
 */
import { openCluster } from "@corosync/embedded";

const [, , scenario, ringIdDirectory, port] = process.argv;

/** @param {number} nodeId */
function open(nodeId, more = {}) {
  const query = new URLSearchParams({
    nodeId: `${nodeId}`,
    port: port ?? "",
    ringIdDirectory: ringIdDirectory ?? "",
    ...more,
  });
  return openCluster(new URL(`node-options.mjs?${query}`, import.meta.url));
}

/** @param {unknown} error */
function summary(error) {
  const { name, code = null, message } = /** @type {Error & { code?: string }} */ (error);
  return { name, code, message };
}

/** The program blocks its thread for three times the token timeout. */
async function computes() {
  const [one, two] = await Promise.all([open(1), open(2)]);
  const group = await one.cpg.join("greetings");
  const greeter = await two.cpg.join("greetings");
  for await (const event of group.events())
    if (event.type === "membership" && event.members.length === 2) break;
  const endMs = performance.now() + 3000;
  while (performance.now() < endMs);
  await greeter.multicast(new Uint8Array(1));
  const seen = [];
  for await (const event of group) {
    seen.push(event.type);
    if (event.type === "message") break;
  }
  await Promise.all([one.close(), two.close()]);
  return seen;
}

/** Tries invalid modules, and a network that cannot be opened. */
async function refused() {
  const modules = ["./nobody.mjs", "data:text/javascript,", "data:text/javascript,process.exit()"].map(
    (name) => new URL(name, import.meta.url),
  );
  const attempts = [...modules.map((module) => openCluster(module)), open(3)];
  return (await Promise.allSettled(attempts)).map(
    (outcome) => "reason" in outcome && summary(outcome.reason),
  );
}

/** The thread throws while a group is joined. */
async function fails() {
  const warning = new Promise((resolve) => {
    process.once("warning", resolve);
  });
  const cluster = await open(1, { fails: "on request" });
  const group = await cluster.cpg.join("greetings");
  const failure = new BroadcastChannel("failure");
  failure.postMessage("now");
  const end = await group.closed;
  failure.close();
  const later = await cluster.cpg.join("greetings").catch(summary);
  await cluster.close();
  return [summary(end), summary(await warning), later];
}

const scenarios = { computes, refused, fails };
console.log(JSON.stringify(await scenarios[/** @type {keyof typeof scenarios} */ (scenario)]()));
