import { Agent, request } from "node:http";
import { text } from "node:stream/consumers";
import type { SharedStore } from "./write-load.ts";

/** Writes and reads keys in the etcd of this host, over its JSON interface. */
export class EtcdStore implements SharedStore {
  readonly #agent = new Agent({ keepAlive: true });

  set(key: string, value: string): Promise<void> {
    return this.#post("put", JSON.stringify({ key: btoa(key), value: btoa(value) }));
  }

  /** A range request is linearizable unless it says otherwise. */
  read(key: string): Promise<void> {
    return this.#post("range", JSON.stringify({ key: btoa(key) }));
  }

  async #post(call: string, body: string): Promise<void> {
    const answer = await new Promise<string>((resolve, reject) => {
      const options = { agent: this.#agent, method: "POST" };
      request(`http://127.0.0.1:2379/v3/kv/${call}`, options, (response) =>
        text(response).then(resolve, reject),
      )
        .on("error", reject)
        .end(body);
    });
    if (!answer.includes('"revision"')) throw new Error(`etcd: ${answer}`);
  }
}
