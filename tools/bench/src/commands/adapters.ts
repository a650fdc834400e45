import { createLab } from "@corosync/lab";
import { benchCommand, inTurns, secondsOption } from "../bench-command.ts";
import { isInstalled } from "../peer-servers.ts";
import { formatTable, type Sample, sampleCells } from "../sample-table.ts";
import { startInstance } from "../service/open-instance.ts";

const CALLS = {
  set: "sessions saved",
  get: "sessions read",
  broadcast: "broadcasts that all clients acknowledge",
  fetchSockets: "`fetchSockets()`",
};

export const adaptersCommand = benchCommand(
  "adapters",
  "the session store and the socket.io adapter on three instances, compared with those for Redis",
  { rounds: 3 },
)
  .addOption(secondsOption(1, 20))
  .action(async ({ rounds, seconds, markdown }) => {
    await using lab = await createLab(3);
    const startAll = (backend: string) =>
      Promise.all(lab.hosts.map((host) => startInstance(lab, host, "adapter-caller", backend)));
    const contenders = new Map([["ours", await startAll("ours")]]);
    if (isInstalled("redis-server")) {
      // One server with its default persistence, which acknowledges a write before it is on disk.
      const host = lab.host(1);
      const redis = host.spawn(["redis-server", "--protected-mode", "no", "--dir", host.directory]);
      await redis.waitForLog(/Ready to accept connections/);
      contenders.set("Redis", await startAll(`redis://${host.address}`));
    }
    const measure = async (column: string): Promise<Sample[]> => {
      const caller = contenders.get(column)![1]!;
      const samples: Sample[] = [];
      for (const [call, title] of Object.entries(CALLS))
        for (const callers of [1, 64]) {
          const line = await caller.ask(`${call} ${callers} ${seconds}`, /^rate /);
          samples.push({ row: `${title}, ${callers} at a time`, column, value: Number(line.split(" ")[1]) });
        }
      return samples;
    };
    // The first round does not count: V8 compiles the programs during it.
    for (const column of contenders.keys()) await measure(column);
    const samples: Sample[] = [];
    for (const column of inTurns(rounds, [...contenders.keys()])) samples.push(...(await measure(column)));
    console.log(formatTable(sampleCells("calls a second", samples), markdown));
  });
