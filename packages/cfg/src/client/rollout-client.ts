import {
  ask,
  CsError,
  requestHeader,
  responseHeader,
  type ServiceClient,
  type ServiceConnector,
  stampRequest,
} from "@corosync/engine";
import { encodeBareRequest, writeRequestHeader } from "@corosync/engine/internal";
import {
  decodeJson,
  encodeJson,
  FILE_BYTES_MAX,
  OUTCOME,
  type Proposal,
  REQUEST_ID,
  ROLLOUT_FORMATS,
  type RolloutOutcome,
  type RolloutState,
  STATE,
  sizeFault,
} from "../rollout/messages.ts";

const STATE_ADVICE: Partial<Record<CsError["code"], string>> = {
  CS_ERR_TOO_BIG: `The daemon's corosync.conf exceeds the limit of ${FILE_BYTES_MAX} bytes. Shorten the file on every node, and run "corosync-cfgtool -R".`,
  CS_ERR_VERSION: `This node's daemon cannot read rollout format ${ROLLOUT_FORMATS.oldest}. Use the tools of the daemon's release, or upgrade and restart the daemon, one release at a time.`,
};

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
   *   run the service; CS_ERR_TOO_BIG if the file is too large to distribute; CS_ERR_VERSION if the daemon cannot read
   *   the request's format
   */
  async state(signal?: AbortSignal): Promise<RolloutState> {
    const connection = await this.#connector.shared(signal);
    const request = stampRequest(encodeBareRequest(REQUEST_ID.state), ROLLOUT_FORMATS);
    const response = await ask(connection, request, "rollout state", signal).catch((cause: unknown) => {
      if (!(cause instanceof CsError)) throw cause;
      const advice = STATE_ADVICE[cause.code];
      if (advice === undefined) throw cause;
      throw new CsError(cause.code, "rollout state", { advice, cause });
    });
    return decodeJson(responseHeader.size, response, STATE);
  }

  /**
   * Proposes a file, and resolves when the change has ended. The daemons go on with it if the signal aborts.
   * @throws CsError as `state` does
   */
  async propose(proposal: Proposal, signal?: AbortSignal): Promise<RolloutOutcome> {
    const operation = "rollout of corosync.conf";
    const fault = sizeFault(proposal);
    if (fault !== null)
      throw new CsError("CS_ERR_TOO_BIG", operation, { advice: `${fault}. Shorten the file.` });
    const request = stampRequest(encodeJson(requestHeader.size, proposal), ROLLOUT_FORMATS);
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
