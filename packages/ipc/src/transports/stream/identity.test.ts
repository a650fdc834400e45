import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { CHALLENGE_BYTES } from "../../protocol/frame.ts";
import { serviceAddress } from "./address.ts";
import { shmIdentityCheck, shmIdentityProof, UNKNOWN_PID } from "./identity.ts";

const PERMISSION_BITS = 0o777;

describe("identity proof by a directory", () => {
  let challenge = new Uint8Array(CHALLENGE_BYTES);
  let path: string;
  const proof = shmIdentityProof(serviceAddress("cpg"));
  const check = shmIdentityCheck(serviceAddress("cpg"));
  beforeEach(() => {
    challenge = new Uint8Array(randomBytes(CHALLENGE_BYTES));
    path = `/dev/shm/.cs-id-${Buffer.from(challenge).toString("hex")}-637067`;
  });
  afterEach(() => rmSync(path, { recursive: true, force: true }));

  it("yields the owner and removes the directory", async () => {
    await proof.create(challenge);
    expect(statSync(path).mode & PERMISSION_BITS).toBe(0o700);
    const { uid, gid } = statSync(path);
    expect(await check.owner(challenge)).toEqual({ pid: UNKNOWN_PID, uid, gid });
    expect(existsSync(path)).toBe(false);
    await proof.remove();
  });

  it("is removed by the client when the server could not remove it", async () => {
    await proof.create(challenge);
    await proof.remove();
    expect(existsSync(path)).toBe(false);
  });

  it.each<[what: string, make: () => void]>([
    ["nothing", () => undefined],
    ["a file", () => writeFileSync(path, "")],
    ["a link to a directory", () => symlinkSync(tmpdir(), path)],
  ])("does not accept %s", async (_, make) => {
    make();
    expect(await check.owner(challenge)).toBeNull();
  });

  it("uses a new name for each challenge", () => {
    const challenges = Array.from({ length: 50 }, () => check.challenge());
    const names = new Set(challenges.map((bytes) => Buffer.from(bytes).toString("hex")));
    expect(names.size).toBe(50);
    expect([...names].every((name) => name.length === 2 * CHALLENGE_BYTES)).toBe(true);
  });

  it("tolerates an existing directory", async () => {
    mkdirSync(path);
    await proof.create(challenge);
    expect(await check.owner(challenge)).not.toBeNull();
  });
});
