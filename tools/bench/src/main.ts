#!/usr/bin/env node
import { Command } from "@commander-js/extra-typings";
import { runProgram } from "@corosync/lab";
import { cClientsCommand } from "./commands/c-clients.ts";
import { faultsCommand } from "./commands/faults.ts";
import { interfacesCommand } from "./commands/interfaces.ts";
import { loadCommand } from "./commands/load.ts";
import { membersCommand } from "./commands/members.ts";
import { ringCommand } from "./commands/ring.ts";
import { serviceCommand } from "./commands/service.ts";
import { startupCommand } from "./commands/startup.ts";
import { storeCommand } from "./commands/store.ts";
import { throughputCommand } from "./commands/throughput.ts";

const program = new Command("npm run bench --")
  .description(
    "Benchmarks. `help <command>` lists the options of one; docs/administrators/performance.md has results.",
  )
  .addCommand(throughputCommand, { isDefault: true })
  .addCommand(ringCommand)
  .addCommand(serviceCommand)
  .addCommand(loadCommand)
  .addCommand(membersCommand)
  .addCommand(faultsCommand)
  .addCommand(cClientsCommand)
  .addCommand(interfacesCommand)
  .addCommand(storeCommand)
  .addCommand(startupCommand);
await runProgram(program);
