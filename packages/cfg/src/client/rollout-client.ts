import {
  ask,
  CsError,
  FORMATS,
  requestHeader,
  responseHeader,
  type ServiceClient,
  type ServiceConnector,
  stampRequest,
} from "@corosync/service";
import { encodeBareRequest, writeRequestHeader } from "@corosync/service/internal";
import {
  decodeJson,
  encodeJson,
  FILE_LENGTH_MAX,
  OUTCOME,
  type Proposal,
  REQUEST_ID,
  type RolloutOutcome,
  type RolloutState,
  STATE,
} from "../rollout/messages.ts";

/** Changes corosync.conf on all nodes. Only root may use it. */
export class RolloutClient {
  readonly #connector: ServiceConnector;

  /** Use `cluster.service(rollout)` instead of calling this. */
  constructor(connector: ServiceConnector) {
    this.#connector = connector;
  }

  /**
   * Returns the file that this node runs with, and the members.
   * @throws CsError CS_ERR_ACCESS unless the caller is root; CS_ERR_LIBRARY or CS_ERR_NOT_EXIST if the daemon does not
   *   run the service
   */
  async state(signal?: AbortSignal): Promise<RolloutState> {
    const connection = await this.#connector.shared(signal);
    const request = stampRequest(encodeBareRequest(REQUEST_ID.state), FORMATS);
    const response = await ask(connection, request, "rollout state", signal);
    return decodeJson(responseHeader.size, response, STATE);
  }

  /**
   * Proposes a file, and resolves when the change has ended. The daemons go on with it if the signal aborts.
   * @throws CsError as `state` does, and CS_ERR_TOO_BIG for a file of more than 131,072 characters
   */
  async propose(proposal: Proposal, signal?: AbortSignal): Promise<RolloutOutcome> {
    const operation = "rollout of corosync.conf";
    if (proposal.text.length > FILE_LENGTH_MAX) throw new CsError("CS_ERR_TOO_BIG", operation);
    const request = stampRequest(encodeJson(requestHeader.size, proposal), FORMATS);
    writeRequestHeader(request, REQUEST_ID.propose);
    const response = await ask(await this.#connector.shared(signal), request, operation, signal);
    return decodeJson(responseHeader.size, response, OUTCOME);
  }
}

/** The rollout service, for `cluster.service` of `@corosync/client`. */
export const rollout: ServiceClient<RolloutClient> = {
  ipcName: "rollout",
  createClient: (connector) => new RolloutClient(connector),
};
