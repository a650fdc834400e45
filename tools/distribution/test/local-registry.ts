import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";
import { LabProcess, waitFor } from "@corosync/lab-process";
import type { ClosurePackage } from "../src/package-closure.ts";
import { root } from "./build-distribution.ts";
import { freeTcpPort } from "./deployment/free-ports.ts";

const run = promisify(execFile);

/** These 400 packages stay after the test, because a slow disk needs a long time to remove them. */
export const TOOLS_FOLDER = join(root, "node_modules/.cache/registry-tools");

/** A verdaccio on loopback that knows no other registry. */
export interface LocalRegistry {
  readonly url: string;
  /** An environment in which npm knows only this registry, with a cache of its own. */
  readonly env: NodeJS.ProcessEnv;
  close(): void;
}

/** Installs the locked tools of `registry-tools`, and starts a registry that has its files in `folder`. */
export async function startRegistry(folder: string): Promise<LocalRegistry> {
  cpSync(new URL("registry-tools", import.meta.url), TOOLS_FOLDER, { recursive: true });
  await run("npm", ["ci", "--prefix", TOOLS_FOLDER, "--prefer-offline", "--ignore-scripts", "--no-audit"], {
    cwd: TOOLS_FOLDER,
  });
  mkdirSync(folder);
  const host = `127.0.0.1:${await freeTcpPort()}`;
  const url = `http://${host}/`;
  const config = {
    storage: "storage",
    max_body_size: "100mb",
    web: { enable: false },
    packages: { "**": { access: "$all", publish: "$all" } },
  };
  writeFileSync(join(folder, "config.yaml"), JSON.stringify(config));
  writeFileSync(
    join(folder, "npmrc"),
    `registry=${url}\n//${host}/:_authToken=none\naudit=false\nupdate-notifier=false\n`,
  );
  const env = {
    PATH: process.env["PATH"],
    HOME: folder,
    npm_config_userconfig: join(folder, "npmrc"),
    npm_config_registry: url,
  };
  const command = [join(TOOLS_FOLDER, "node_modules/.bin/verdaccio"), "-c", "config.yaml", "-l", host];
  const server = new LabProcess(command, { cwd: folder, env, stdio: "ignore" });
  try {
    await waitFor(async () => (await fetch(`${url}-/ping`)).ok);
  } catch (error) {
    await server.kill();
    throw error;
  }
  return { url, env, close: () => server.signal("SIGTERM") };
}

/** Copies an installed third-party package to the registry, without running its scripts as `npm publish` would. */
export async function mirror({ url }: LocalRegistry, { folder, manifest }: ClosurePackage): Promise<void> {
  const { name, version } = manifest;
  const tar = ["-cz", "--exclude=node_modules", "-C", dirname(folder), basename(folder)];
  const { stdout: bytes } = await run("tar", tar, { encoding: "buffer", maxBuffer: 100 << 20 });
  const file = `${basename(name)}-${version}.tgz`;
  const dist = { tarball: `${url}${name}/-/${file}`, shasum: createHash("sha1").update(bytes).digest("hex") };
  const response = await fetch(url + name.replace("/", "%2f"), {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({
      name,
      "dist-tags": { latest: version },
      versions: { [version]: { ...manifest, dist } },
      _attachments: { [file]: { data: bytes.toString("base64"), length: bytes.length } },
    }),
  });
  if (!response.ok) throw new Error(`cannot publish ${name}: ${await response.text()}`);
}
