import { createCfgEngine } from "@corosync/cfg";
import { createCmapEngine } from "@corosync/cmap";
import { C_CPG_BEHAVIOUR, CPG_BEHAVIOUR, type CpgServiceEngine, createCpgEngine } from "@corosync/cpg";
import { createPloadEngine } from "@corosync/pload";
import { createQuorumEngine } from "@corosync/quorum";
import { createMonEngine, createWdEngine } from "@corosync/resources";
import type { ServiceEngine } from "@corosync/service";
import {
  C_VOTEQUORUM_BEHAVIOUR,
  createVotequorumEngine,
  VOTEQUORUM_BEHAVIOUR,
  type VotequorumServiceEngine,
} from "@corosync/votequorum";
import type { NodeMachine } from "./node-machine.ts";

/** The service engines that a node runs. */
export interface NodeServices {
  readonly cpg: CpgServiceEngine;
  readonly votequorum: VotequorumServiceEngine;
  /** The engines that the executive starts, in order. The quorum service starts votequorum. */
  readonly engines: readonly ServiceEngine[];
}

/** Creates the engines in the daemon's order. @param asC whether to behave as corosync 3.1.7, defects included */
export function nodeServices(machine: NodeMachine, asC: boolean): NodeServices {
  const cpg = createCpgEngine({ behaviour: asC ? C_CPG_BEHAVIOUR : CPG_BEHAVIOUR });
  const votequorum = createVotequorumEngine({
    behaviour: asC ? C_VOTEQUORUM_BEHAVIOUR : VOTEQUORUM_BEHAVIOUR,
    expectedVotesStore: machine,
  });
  const quorum = createQuorumEngine({ providers: { corosync_votequorum: () => votequorum } });
  const engines = [
    createCmapEngine(),
    createCfgEngine(machine),
    cpg,
    createPloadEngine(machine),
    createMonEngine(machine),
    createWdEngine(machine),
    quorum,
  ];
  return { cpg, votequorum, engines };
}
