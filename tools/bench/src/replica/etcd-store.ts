import { Agent, request } from "node:http";
import { text } from "node:stream/consumers";
import type { SharedStore } from "./write-load.ts";

/** Writes keys to the etcd of this host, over its JSON interface. */
export class EtcdStore implements SharedStore {
  readonly #agent = new Agent({ keepAlive: true });

  async set(key: string, value: string): Promise<void> {
    const body = JSON.stringify({ key: btoa(key), value: btoa(value) });
    const answer = await new Promise<string>((resolve, reject) => {
      const options = { agent: this.#agent, method: "POST" };
      request("http://127.0.0.1:2379/v3/kv/put", options, (response) => text(response).then(resolve, reject))
        .on("error", reject)
        .end(body);
    });
    if (!answer.includes('"revision"')) throw new Error(`etcd: ${answer}`);
  }
}
