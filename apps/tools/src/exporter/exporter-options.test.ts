import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Command } from "@commander-js/extra-typings";
import { afterAll, describe, expect, it } from "vitest";
import { readExporterOptions } from "./exporter-options.ts";

const read = (args: string[]) => readExporterOptions(new Command().exitOverride(), args);

const folder = mkdtempSync(join(tmpdir(), "exporter-options-"));
afterAll(() => rmSync(folder, { recursive: true }));

function file(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

describe("the exporter's command line", () => {
  it("listens on loopback by default", () => {
    expect(read(["--ui"])).toEqual({
      host: "127.0.0.1",
      port: 9665,
      page: true,
      remote: null,
    });
    expect(read(["-l", "[::]:80"])).toMatchObject({ host: "::", port: 80, page: false });
    for (const address of ["9665", "localhost", "::1:80", "a b:80"])
      expect(() => read(["-l", address])).toThrow("must be ADDRESS:PORT");
  });

  it("serves the page to other machines with certificate, key and token only", () => {
    const secrets = {
      "--tls-cert": file("cert", "a certificate"),
      "--tls-key": file("key", "a key"),
      "--token-file": file("token", "correct horse battery\n"),
    };
    const args = ["--ui", "-l", "192.0.2.1:443", ...Object.entries(secrets).flat()];
    expect(read(args)).toEqual({
      host: "192.0.2.1",
      port: 443,
      page: true,
      remote: {
        cert: Buffer.from("a certificate"),
        key: Buffer.from("a key"),
        token: "correct horse battery",
      },
    });
    expect(() => read(args.slice(0, 3))).toThrow("192.0.2.1:443 is reachable from other machines");
    expect(() => read(args.slice(0, 7))).toThrow("must be given together");
    file("token", "\ufeffcorrect horse battery\u00a0\r\n");
    expect(read(args)).toMatchObject({ remote: { token: "correct horse battery" } });
    file("token", "correct horse\r\nbattery");
    expect(() => read(args)).toThrow("the token contains a carriage return");
    file("token", [..."correct horse battery"].join("\0"));
    expect(() => read(args)).toThrow("saved as UTF-16");
    file("token", "short\n");
    expect(() => read(args)).toThrow(
      `${secrets["--token-file"]}: the token must have at least 16 characters`,
    );
  });

  it.each(["--tls-cert", "--tls-key", "--token-file"])("refuses an endless file for %s", (option) => {
    const good = file("good", "correct horse battery");
    const args = ["--tls-cert", good, "--tls-key", good, "--token-file", good, option, "/dev/zero"];
    expect(() => read(args)).toThrow(/Cannot read \/dev\/zero: .* the limit is 1048576 bytes/);
  });
});
