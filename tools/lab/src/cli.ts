#!/usr/bin/env node
import { spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { Command } from "@commander-js/extra-typings";
import { daemonCommand } from "./daemon-node.ts";
import { createLab, openLab } from "./lab.ts";
import { integer, list, number, oneOf, pair, runProgram } from "./lab-program.ts";
import { listLabNames, readLabState, removeDeadLabs, removeLab } from "./lab-state.ts";
import { labPrerequisites } from "./prerequisites.ts";

const program = new Command("lab")
  .description("Hosts in network namespaces, for daemons of both kinds")
  .enablePositionalOptions();
const hostNumber = integer(1, 250);

program
  .command("check")
  .description("list missing prerequisites")
  .action(() => {
    const missing = labPrerequisites();
    console.log(missing.length === 0 ? "all prerequisites are met" : missing.join("\n"));
    process.exitCode = missing.length === 0 ? 0 : 1;
  });
program
  .command("list")
  .description("list the labs")
  .action(() => {
    for (const name of listLabNames()) {
      const state = readLabState(name);
      if (state === undefined) continue;
      const owner = state.owner === null ? "persistent" : `owned by process ${state.owner.pid}`;
      console.log(`${name}: ${state.hosts.length} hosts, ${owner}`);
    }
  });
program
  .command("up <name>")
  .argument("[hosts]", "number of hosts", hostNumber, 3)
  .description('create a lab that stays until "lab down"')
  .action(async (name, hostCount) => {
    const lab = await createLab(name, { hostCount, keep: true });
    lab.writeConfig();
    for (const { number, address, directory } of lab.hosts)
      console.log(`host ${number}: ${address}, ${directory}`);
  });
program
  .command("config <name>")
  .argument("[transport]", "udpu, udp or knet", oneOf("udpu", "udp", "knet"), "udpu" as const)
  .argument("[key=value...]", "keys of the totem section", (text, before: [string, string][] = []) => [
    ...before,
    pair("=")(text),
  ])
  .description("write corosync.conf into every host")
  .action((name, transport, totem = []) =>
    openLab(name).writeConfig({ transport, totem: Object.fromEntries(totem) }),
  );
program
  .command("start <name>")
  .argument("<host>", "host number", hostNumber)
  .argument("<kind>", "c or ts", oneOf("c", "ts"))
  .description("start a daemon; its output goes to the file that is printed")
  .action((name, number, kind) => {
    const host = openLab(name).host(number);
    const file = join(host.directory, "daemon.log");
    const output = openSync(file, "a");
    const [command, ...args] = host.enter(daemonCommand(kind, {}));
    const child = spawn(command!, args, { detached: true, stdio: ["ignore", output, output] });
    child.unref();
    closeSync(output);
    console.log(`process ${child.pid}, output in ${file}`);
  });
program
  .command("run <name>")
  .argument("<host>", "host number", hostNumber)
  .argument("<command...>")
  .passThroughOptions()
  .description("run a command in a host")
  .action(async (name, number, commandLine) => {
    const [command, ...args] = openLab(name).host(number).enter(commandLine);
    const child = spawn(command!, args, { stdio: "inherit" });
    process.exitCode = await new Promise<number>((resolve) =>
      child.on("close", (code) => resolve(code ?? 1)),
    );
  });
program
  .command("cut <name>")
  .argument(
    "<hosts...>",
    "the sides of the partition, for example: 1 2,3",
    (text, before: number[][] = []) => [...before, list(hostNumber)(text)],
  )
  .description("partition the network")
  .action((name, parts) => openLab(name).cut(...parts));
program
  .command("loss <name>")
  .argument("<host>", "host number", hostNumber)
  .argument("<fraction>", "from 0 to 1", number(0, 1))
  .description("drop a fraction of the packets that arrive at a host")
  .action((name, number, fraction) => openLab(name).loss(number, fraction));
program
  .command("heal <name>")
  .description("end all cuts and losses")
  .action((name) => openLab(name).heal());
program.command("down <name>").description("kill everything in the lab and remove it").action(removeLab);
program
  .command("clean")
  .description("remove the labs of crashed test runs")
  .action(async () => {
    for (const name of await removeDeadLabs()) console.log(`removed ${name}`);
  });
await runProgram(program);
