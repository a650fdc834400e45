import { constants } from "node:os";
import { describe, expect, it } from "vitest";
import { csErrorOfErrno, describeErrno, Errno } from "./errno.ts";

const UNKNOWN_ERRNO = 4095;

describe("error numbers", () => {
  it("match those of Linux", () => {
    const known: Record<string, number> = constants.errno;
    for (const [name, number] of Object.entries(Errno))
      if (known[name] !== undefined) expect(number, name).toBe(known[name]);
  });

  it.each<[errno: number | string, name: string]>([
    [Errno.EAGAIN, "CS_ERR_TRY_AGAIN"],
    [Errno.EACCES, "CS_ERR_ACCESS"],
    [Errno.EMFILE, "CS_ERR_LIBRARY"],
    [Errno.ENOSYS, "CS_ERR_NOT_SUPPORTED"],
    [Errno.ENOTSUP, "CS_ERR_NOT_SUPPORTED"],
    [UNKNOWN_ERRNO, "CS_ERR_LIBRARY"],
    ["ECONNREFUSED", "CS_ERR_LIBRARY"],
    ["ENOENT", "CS_ERR_NOT_EXIST"],
    ["EUNKNOWN", "CS_ERR_LIBRARY"],
  ])("%s is %s", (errno, name) => {
    expect(csErrorOfErrno(errno)).toBe(name);
  });

  it("are formatted with their names", () => {
    expect(describeErrno(-Errno.ENOTSUP)).toBe("-95 (ENOTSUP)");
    expect(describeErrno(-UNKNOWN_ERRNO)).toBe("-4095 (unknown)");
  });
});
