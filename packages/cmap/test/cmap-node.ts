import { type CmapEngineOptions, createCmapEngine } from "@corosync/cmap";
import { protocol } from "@corosync/cmap/internal";
import { decodeResponse, encodeRequest } from "@corosync/engine";
import { responseError } from "@corosync/engine/internal";
import { TestClient, TestNode } from "@corosync/engine/testing";
import type { IcmapValue } from "@corosync/icmap";

/** A client with a method for each cmap request. */
export class CmapTestClient extends TestClient {
  set(key: string, value: IcmapValue) {
    return this.request(protocol.encodeSetRequest(key, value));
  }

  delete(key: string) {
    return this.request(encodeRequest(protocol.REQUEST_ID.delete, protocol.deleteRequest, { key }));
  }

  get(key: string, bufferLength = 256) {
    return this.request(encodeRequest(protocol.REQUEST_ID.get, protocol.getRequest, { key, bufferLength }));
  }

  iterate(prefix: string | null): bigint {
    const { REQUEST_ID, iterInitRequest, handleResponse } = protocol;
    const response = this.responseTo(encodeRequest(REQUEST_ID.iterInit, iterInitRequest, { prefix }));
    return decodeResponse(response, handleResponse, "iter_init").handle;
  }

  /** The next key, or the error. */
  next(handle: bigint): string | number {
    const { REQUEST_ID, handleRequest, iterNextResponse } = protocol;
    const response = this.responseTo(encodeRequest(REQUEST_ID.iterNext, handleRequest, { handle }));
    const error = responseError(response);
    return error === 1 ? iterNextResponse.decode(response).key : error;
  }

  track(key: string | null, type: number, cookie = 5n) {
    const { REQUEST_ID, trackAddRequest } = protocol;
    return this.request(encodeRequest(REQUEST_ID.trackAdd, trackAddRequest, { key, type, cookie }));
  }

  setMap(map: number) {
    const { REQUEST_ID, setCurrentMapRequest } = protocol;
    return this.request(encodeRequest(REQUEST_ID.setCurrentMap, setCurrentMapRequest, { map }));
  }

  /** Takes the events that have come: `4 a.b`. */
  reported(): string[] {
    return this.takeEvents().map((bytes) => {
      const { event, key } = protocol.decodeNotification(bytes);
      return `${event} ${key}`;
    });
  }
}

/** A node with the engine of cmap. */
export class CmapNode extends TestNode {
  /** How often its configuration was found to be older than that of others. */
  outdated = 0;
  readonly engine;

  constructor(options: Omit<CmapEngineOptions, "outdated"> = {}) {
    super();
    this.engine = this.start(createCmapEngine({ ...options, outdated: () => this.outdated++ }));
  }

  client(): CmapTestClient {
    return new CmapTestClient(this.engine);
  }
}
