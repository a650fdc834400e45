import { Agent, request } from "node:http";
import { text } from "node:stream/consumers";
import type { SharedStore } from "./write-load.ts";

/** `btoa` is far slower for long values. */
const base64 = (text: string) => Buffer.from(text).toString("base64");

/** Writes and reads keys in the etcd of this host, through its JSON gateway, which is slower than gRPC. */
export class EtcdStore implements SharedStore {
  readonly #agent = new Agent({ keepAlive: true });

  set(key: string, value: string): Promise<void> {
    return this.#post("put", JSON.stringify({ key: base64(key), value: base64(value) }));
  }

  /** A range request is linearizable unless it says otherwise. */
  read(key: string): Promise<void> {
    return this.#post("range", JSON.stringify({ key: base64(key) }));
  }

  clear({ prefix }: { readonly prefix: string }): Promise<void> {
    return this.#post(
      "deleterange",
      JSON.stringify({ key: base64(prefix), range_end: base64(`${prefix}\x7f`) }),
    );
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
