import { expect, it } from "vitest";
import { backlogBytes } from "./backlog-size.ts";

const MEBIBYTE = 1024 * 1024;

it.each([
  { what: "a quarter of a large machine", configured: 0, machine: 65_536, cgroup: 0, expected: 16_384 },
  { what: "512 MiB of a small machine", configured: 0, machine: 1500, cgroup: 0, expected: 512 },
  { what: "at most half of the memory", configured: 0, machine: 512, cgroup: 0, expected: 256 },
  { what: "a share of the cgroup's memory", configured: 0, machine: 65_536, cgroup: 4096, expected: 1024 },
  {
    what: "a share of the machine in a larger cgroup",
    configured: 0,
    machine: 4096,
    cgroup: 2 ** 44,
    expected: 1024,
  },
  { what: "what is configured", configured: 3000, machine: 4096, cgroup: 1024, expected: 3000 },
])("the backlog of the clients may take $what", ({ configured, machine, cgroup, expected }) => {
  expect(backlogBytes(configured, machine * MEBIBYTE, cgroup * MEBIBYTE)).toBe(expected * MEBIBYTE);
});
