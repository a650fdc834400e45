/** Encodes the requests of a defined service's client, and decodes the responses. */

import type { Formats } from "@corosync/codec/internal";
import { requestHeader, responseHeader, stampRequest } from "@corosync/engine";
import { responseError, writeRequestHeader } from "@corosync/engine/internal";
import { CsError } from "@corosync/ipc";
import { CS_OK, csErrorCode } from "@corosync/ipc/internal";
import {
  decodeText,
  encodeText,
  MAX_BYTES,
  REPLY_CODES,
  REQUEST_FORMATS,
  type ThrownError,
} from "../protocol/requests.ts";
import { deserialize } from "../values/state-slices.ts";
import { NotAppliedError, OutcomeUnknownError, ServiceError, TooLargeError } from "./call-errors.ts";

interface Issue {
  readonly message: string;
  readonly path?: readonly (string | number)[];
}

/** The formats of a request that a node of release 0.3.0 would misread. Such a node refuses the request instead. */
export const NEWEST_FORMAT: Formats = { oldest: REQUEST_FORMATS.newest, newest: REQUEST_FORMATS.newest };

/** The result is valid until the next text is encoded. @throws TooLargeError */
export function encodeCall(
  id: number,
  text: string,
  operation: string,
  formats: Formats = REQUEST_FORMATS,
): Uint8Array {
  const request = encodeText(requestHeader.size, text)?.subarray();
  if (request === undefined) {
    const advice = `The serialized call has ${Buffer.byteLength(text)} bytes, but the limit is ${MAX_BYTES - requestHeader.size}. Binary data grows by a third when it is serialized, so about 786,000 bytes of it fit.`;
    throw new TooLargeError(operation, advice);
  }
  writeRequestHeader(request, id);
  return stampRequest(request, formats);
}

export function textOf(response: Uint8Array): string {
  return decodeText(response.subarray(responseHeader.size));
}

/** @throws ServiceError or CsError, unless the response reports success */
export function responseText(response: Uint8Array, operation: string): string {
  const error = responseError(response);
  const text = textOf(response);
  if (error === CS_OK) return text;
  if (error === csErrorCode(REPLY_CODES.thrown)) {
    const { data, ...thrown } = deserialize(text) as ThrownError;
    throw new ServiceError({ ...thrown, data: data === undefined ? undefined : deserialize(data) });
  }
  if (error === csErrorCode(REPLY_CODES.invalid) && text !== "") {
    const issues: Issue[] = JSON.parse(text);
    throw new CsError(error, operation, { advice: issues.map(describeIssue).join("; "), cause: issues });
  }
  if (error === csErrorCode(REPLY_CODES.full)) throw new NotAppliedError(operation, text);
  if (error === csErrorCode(REPLY_CODES.outcomeUnknown)) throw new OutcomeUnknownError(operation, text);
  throw new CsError(error, operation, text === "" ? {} : { advice: text });
}

function describeIssue({ path = [], message }: Issue): string {
  return path.length === 0 ? message : `${path.join(".")}: ${message}`;
}
