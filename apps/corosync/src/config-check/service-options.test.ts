import { expect, it } from "vitest";
import { serviceOptionFault } from "./service-options.ts";

it.each([
  [[], null],
  [["-f"], null],
  [["-f", "-c", "/etc/corosync/corosync.conf"], null],
  [["-p"], "invalid option -- 'p'"],
  [["-c"], "option requires an argument -- 'c'"],
  [["/etc/a.conf"], "the daemon ignores the argument /etc/a.conf"],
  [["-v"], "-v only prints the version, so the corosync service will not start"],
  [["--explain"], "these options only test the configuration, so the corosync service will not start"],
  [["-ft"], "these options only test the configuration, so the corosync service will not start"],
  [
    ["-c", "/etc/a.conf"],
    "the corosync service reads /etc/a.conf, but the file being checked is /etc/corosync/corosync.conf",
  ],
])("checks the service options %j: %s", (args, wanted) => {
  expect(serviceOptionFault(args, "/etc/corosync/corosync.conf")).toBe(wanted);
});
