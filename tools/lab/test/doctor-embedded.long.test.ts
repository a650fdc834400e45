import { execFile } from "node:child_process";
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { expect, it, onTestFinished } from "vitest";

const DOCTOR = resolve(import.meta.dirname, "../../../apps/tools/bin/corosync-doctor.cjs");
const EMBEDDED = new URL("../../../packages/embedded/dist/index.js", import.meta.url);

it("corosync-doctor examines nodes inside a program, which have no file", { timeout: 120_000 }, async () => {
  const folder = mkdtempSync(join(tmpdir(), "corosync-doctor-"));
  const network = `127.${randomInt(1, 255)}.${randomInt(0, 256)}`;
  const peers = [1, 2, 3].map((host) => `${network}.${host}:5405`);
  const options = peers.map((self, index) => ({
    ...{ self, peers, secret: "s".repeat(32) },
    stateDirectory: mkdtempSync(join(folder, "state-")),
    socketDirectory: join(folder, `sockets${index}`),
  }));
  writeFileSync(
    join(folder, "program.mjs"),
    `import { openCluster } from "${EMBEDDED}";
    const open = (count) => Promise.all(${JSON.stringify(options)}.slice(0, count).map((one) => openCluster(one)));
    // A new cluster needs all three. Afterwards only two start again.
    const founders = await open(3);
    for (const founder of founders) await founder.setPeers(${JSON.stringify(peers)});
    for (const founder of founders) await founder.close();
    const [node] = await open(2);
    for await (const event of (await node.quorum.track()).events()) if (event.quorate) console.log("quorate");`,
  );
  const program = new LabProcess([process.execPath, join(folder, "program.mjs")]);
  onTestFinished(async () => {
    await program.kill();
    rmSync(folder, { recursive: true });
  });
  await program.waitForLog(/^quorate$/);

  // This is what the doctor on the third machine sends to a node that it does not hear.
  const socket = createSocket("udp4").bind(0, `${network}.3`);
  await new Promise((sent) => socket.send(new Uint8Array(0), 5405, `${network}.1`, sent));
  socket.close();
  const env = { ...process.env, COROSYNC_SOCKET_DIR: options[0]!.socketDirectory };
  const output = await new Promise<string>((done) => {
    execFile(process.execPath, [DOCTOR, "--json"], { env }, (_, stdout) => done(stdout));
  });
  const { causes, evidence } = JSON.parse(output);
  expect(causes[0]).toMatchObject({
    name: "peer-daemon-absent",
    text: expect.stringContaining(`${network}.3`),
  });
  expect(evidence).toMatchObject({ file: null, daemon: { refusals: [], problems: [], others: [{}] } });
});
