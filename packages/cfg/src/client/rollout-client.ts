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
  FORMAT_1_LENGTH_MAX,
  OUTCOME,
  type Proposal,
  REQUEST_ID,
  ROLLOUT_FORMATS,
  type RolloutOutcome,
  type RolloutState,
  STATE,
  sizeFault,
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
   *   run the service; CS_ERR_TOO_BIG if the file is too large to distribute
   */
  async state(signal?: AbortSignal): Promise<RolloutState> {
    const connection = await this.#connector.shared(signal);
    const request = stampRequest(encodeBareRequest(REQUEST_ID.state), ROLLOUT_FORMATS);
    const response = await ask(connection, request, "rollout state", signal).catch((cause: unknown) => {
      if (!(cause instanceof CsError) || cause.code !== "CS_ERR_TOO_BIG") throw cause;
      const advice = `The daemon's corosync.conf exceeds the limit of ${FILE_BYTES_MAX} bytes, or of ${FORMAT_1_LENGTH_MAX} characters if the daemon is from an older release. Shorten the file on every node, and run "corosync-cfgtool -R".`;
      throw new CsError(cause.code, "rollout state", { advice, cause });
    });
    return decodeJson(responseHeader.size, response, STATE);
  }

  /**
   * Proposes a file, and resolves when the change has ended. The daemons go on with it if the signal aborts.
   * @throws CsError as `state` does, and CS_ERR_VERSION if the file is too large for a daemon of format 1
   */
  async propose(proposal: Proposal, signal?: AbortSignal): Promise<RolloutOutcome> {
    const operation = "rollout of corosync.conf";
    const fault = sizeFault(proposal);
    if (fault !== null)
      throw new CsError("CS_ERR_TOO_BIG", operation, { advice: `${fault}. Shorten the file.` });
    const { length } = proposal.text;
    const oldest = length > FORMAT_1_LENGTH_MAX ? 2 : 1;
    const request = stampRequest(encodeJson(requestHeader.size, proposal), { ...ROLLOUT_FORMATS, oldest });
    writeRequestHeader(request, REQUEST_ID.propose);
    const response = await ask(await this.#connector.shared(signal), request, operation, signal).catch(
      (cause: unknown) => {
        if (oldest === 1 || !(cause instanceof CsError) || cause.code !== "CS_ERR_VERSION") throw cause;
        const advice = `The file has ${length} characters, but this node's daemon is from an older release, whose limit is ${FORMAT_1_LENGTH_MAX} characters. Upgrade and restart the daemons, or shorten the file.`;
        throw new CsError(cause.code, operation, { advice, cause });
      },
    );
    return decodeJson(responseHeader.size, response, OUTCOME);
  }
}

/** The rollout service, for `cluster.service` of `@corosync/client`. */
export const rollout: ServiceClient<RolloutClient> = {
  ipcName: "rollout",
  createClient: (connector) => new RolloutClient(connector),
};
