import type { ByteSpan } from "@corosync/codec";
import { requestHeader } from "@corosync/engine";
import type { RequestOutcome, ServerConnection } from "@corosync/ipc";
import type { Administration } from "../admin/administration.ts";
import { ADMIN_REQUEST } from "../protocol/admin-requests.ts";
import { WANTS_SIGNALS } from "../protocol/consumer-requests.ts";
import { decodeText, MAX_BYTES, parseRequest, REQUEST, type Request } from "../protocol/requests.ts";
import type { RingChannel } from "../rounds/ring-channel.ts";
import type { Rounds } from "../rounds/rounds.ts";
import { type Calls, refusalOf, SUCCESS } from "../serving/calls.ts";
import type { ConsumerWatch } from "../serving/consumer-watch.ts";
import type { Subscribers } from "../serving/subscribers.ts";
import type { Availability, ServiceStatus } from "../status/service-status.ts";

/** The size that a call adds to the memory limit if the call is answered at once. Its request is not kept. */
const NO_BYTES_HELD = 0;

interface RequestParts {
  readonly calls: Calls;
  readonly subscribers: Pick<Subscribers, "add" | "remove">;
  readonly consumers: Pick<ConsumerWatch, "add" | "remove" | "requested">;
  readonly admin: Pick<Administration, "request" | "connectionClosed">;
  readonly rounds: Pick<Rounds, "current">;
  readonly channel: Pick<RingChannel, "view">;
  readonly status: Pick<ServiceStatus, "calls">;
  availability(): Availability;
}

/** Takes the requests of this node's clients. It passes a call to the round if the round serves, and else refuses it. */
export class ClientRequests {
  constructor(private readonly parts: RequestParts) {}

  /** @throws RangeError if the request is malformed */
  handle(connection: ServerConnection, id: number, request: ByteSpan): RequestOutcome {
    const { calls, subscribers, consumers, admin, rounds, channel, status } = this.parts;
    if (request.length > MAX_BYTES) throw new RangeError(`a request of ${request.length} bytes is too long`);
    if (id === ADMIN_REQUEST) {
      admin.request(connection, textOf(request));
      return "done";
    }
    const client = calls.ensureClient(connection);
    consumers.requested(connection);
    if (calls.isFull || client.wait !== null) return "later";
    const round = rounds.current?.state;
    const availability = this.parts.availability();

    if (id === REQUEST.wait) {
      client.isDeferred = false;
      client.wait = { call: calls.add(client, id, request.length), reason: textOf(request) };
      calls.answerWait(client, availability);
    } else if (id === REQUEST.subscribe) {
      (textOf(request) === WANTS_SIGNALS ? consumers : subscribers).add(connection);
      calls.answer(calls.add(client, id, NO_BYTES_HELD), SUCCESS);
    } else if (round?.name !== "serving" || availability.state !== "serving" || client.isDeferred) {
      // The client repeats a deferred call, but a call fails if the service has stopped.
      const counter =
        availability.state === "stopped" ? status.calls.counterOf(readCall(request).text) : null;
      calls.answer(calls.add(client, id, NO_BYTES_HELD, false, counter), refusalOf(availability));
    } else if (id === REQUEST.command && channel.view.congested.size > 0) return "later";
    else if (!round.serving.intake.accept(client, id, readCall(request), request.length)) return "later";
    return "done";
  }

  connectionClosed(connection: ServerConnection): void {
    const { calls, subscribers, consumers, admin, rounds } = this.parts;
    const client = calls.ensureClient(connection);
    calls.remove(client);
    subscribers.remove(connection);
    consumers.remove(connection);
    admin.connectionClosed(connection);
    const round = rounds.current?.state;
    if (client.hasSentCommands && round?.name === "serving") round.serving.clientLeft(client);
  }
}

function textOf(request: ByteSpan): string {
  return decodeText(request.subarray(requestHeader.size));
}

function readCall(request: ByteSpan): Request {
  const parsed = parseRequest(textOf(request));
  if (parsed === null) throw new RangeError("the options of a request are malformed");
  return parsed;
}
