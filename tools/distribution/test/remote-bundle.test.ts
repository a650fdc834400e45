import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { runInNewContext } from "node:vm";
import { rolldown } from "rolldown";
import { expect, it, onTestFinished } from "vitest";
import { layOutLibrary } from "../src/library-package.ts";

const root = resolve(import.meta.dirname, "../../..");
const PAGE = `import { createRemoteClient } from "@corosync/service/remote";
createRemoteClient({ urls: ["/jobs"] }).read().then(done, done);`;

it("bundles the published remote client for a browser, where it runs without Node", {
  tags: "slow",
}, async () => {
  const project = mkdtempSync(join(tmpdir(), "remote-"));
  onTestFinished(() => rmSync(project, { recursive: true }));
  for (const name of ["service", "ipc", "support"])
    await layOutLibrary(root, join(root, "packages", name), join(project, "node_modules/@corosync", name));
  writeFileSync(join(project, "page.js"), PAGE);
  const warnings: string[] = [];
  await using build = await rolldown({
    input: join(project, "page.js"),
    platform: "browser",
    checks: { bundlerTimings: false },
    onLog: (_level, { message }) => warnings.push(message),
  });
  const [{ code, imports }] = (await build.generate({ minify: true })).output;
  expect([...warnings, ...imports]).toEqual([]);
  expect(code.length).toBeLessThan(35_000);

  const fetch = async (url: string) =>
    new Response(`{"result":[[1,2],"${url}",["View",3],[4,5],"Buffer",["ArrayBuffer","Bw=="]]}`, {
      headers: { "content-type": "application/vnd.corosync.call+json" },
    });
  const { promise, resolve: done } = Promise.withResolvers<[string, Uint8Array]>();
  const web = {
    AbortController,
    Headers,
    TextDecoder,
    TextEncoder,
    URL,
    clearTimeout,
    crypto,
    fetch,
    performance,
    setTimeout,
  };
  runInNewContext(code, { ...web, location: { href: "https://page.test/a" }, done });
  const [url, bytes] = await promise;
  expect([url, bytes.constructor.name, ...bytes]).toEqual(["https://page.test/jobs/read", "Uint8Array", 7]);
});
