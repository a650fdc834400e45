import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@corosync/client";
import { expect, it, onTestFinished } from "vitest";
import { DaemonProcess, READY, Sandbox } from "./daemon-process.ts";

/** Answers the ioctls of a watchdog that begins with 60 s and allows no more, by the kernel's own numbers. */
const DRIVER = `
#include <errno.h>
#include <linux/watchdog.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>
static int timeout = 60;
int ioctl(int descriptor, unsigned long request, int *value) {
  if (request == WDIOC_GETTIMEOUT) {
    *value = timeout;
    return 0;
  }
  if (request != WDIOC_SETTIMEOUT) return syscall(SYS_ioctl, descriptor, request, value);
  if (*value > 60) {
    errno = EINVAL;
    return -1;
  }
  timeout = *value;
  fprintf(stderr, "The driver's timeout is %d s\\n", timeout);
  return 0;
}
`;

it("sets the watchdog's timeout at the start and when the key changes (spec services-quorum-cmap-cfg 7.2)", async () => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.remove());
  const [device, driver] = [join(sandbox.path, "watchdog"), join(sandbox.path, "driver.so")];
  execFileSync("gcc", ["-shared", "-fPIC", "-o", driver, "-xc", "-"], { input: DRIVER });
  writeFileSync(device, "");
  sandbox.configure({ more: `resources {\nwatchdog_device: ${device}\n}` });
  await using daemon = new DaemonProcess(["-f", ...sandbox.args], { LD_PRELOAD: driver });
  await daemon.logged(READY);
  expect(daemon.errors.text).toContain("The driver's timeout is 6 s");

  await using cluster = await connect({ socketDirectory: sandbox.path });
  await cluster.cmap.set("resources.watchdog_timeout", "u32", 20);
  await daemon.logged("The driver's timeout is 20 s");
  await cluster.cmap.set("resources.watchdog_timeout", "u32", 100);
  await daemon.logged("The watchdog refused a timeout of 100 s, and is using 20 s instead");
});
