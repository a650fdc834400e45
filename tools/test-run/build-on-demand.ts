// Runs before each file of `npm run test-file`. The tests import the sources, so most of them need no build, which takes
// several times as long as a typical file. Processes and threads run compiled code, which must not be out of date.
import { relative } from "node:path";
import { expect } from "vitest";
import { beforeFirstProgram } from "./before-first-program.ts";
import { buildWith } from "./build.ts";
import { root } from "./commands.mjs";

/** These tests may read or copy built files before they start anything, or have timers that a build would delay. */
const BUILDS_FIRST = /\.long\.test\.ts$|^tools\/(distribution|test-run)\//;

const testFile = relative(root, expect.getState().testPath ?? "");
// A test may have changed PATH by the time it starts a program.
const env = { ...process.env };

if (BUILDS_FIRST.test(testFile)) buildWith(env);
else beforeFirstProgram(() => buildWith(env));
