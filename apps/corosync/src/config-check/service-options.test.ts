import { expect, it } from "vitest";
import { serviceOptionFault } from "./service-options.ts";

it.each([
  [[], null],
  [["-f"], null],
  [["-f", "-c", "/etc/corosync/corosync.conf"], null],
  [["-p"], "invalid option -- 'p'"],
  [["-c"], "option requires an argument -- 'c'"],
  [["-v"], "-v only prints the version: the service will not start"],
  [["--explain"], "these options only test the configuration: the service will not start"],
  [["-ft"], "these options only test the configuration: the service will not start"],
  [
    ["-c", "/etc/a.conf"],
    "the service reads /etc/a.conf, but the file being checked is /etc/corosync/corosync.conf",
  ],
])("checks the service options %j: %s", (args, wanted) => {
  expect(serviceOptionFault(args, "/etc/corosync/corosync.conf")).toBe(wanted);
});
