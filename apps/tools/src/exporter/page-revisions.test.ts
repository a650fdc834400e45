import { describe, expect, it } from "vitest";
import { emptySample } from "./page-cluster.ts";
import { PageRevisions } from "./page-revisions.ts";

function ask(revisions: PageRevisions, lastEventId?: string) {
  const event = revisions.eventAfter(lastEventId);
  const data = /^data: (.*)/m.exec(event)?.[1];
  return { id: /^id: (.*)/m.exec(event)![1]!, message: data && JSON.parse(data) };
}

describe("the answer to a browser", () => {
  it("has what has changed since the browser's last event, and no data if there was no update", () => {
    const revisions = new PageRevisions();
    revisions.add({ error: null, history: [], readMs: 1, samples: [emptySample(1)] });
    const { id } = ask(revisions);
    expect(ask(revisions, id)).toEqual({ id, message: undefined });
    revisions.add({ error: null, history: [], readMs: 2, samples: [emptySample(2)] });
    revisions.add({ error: "a\n\ndata: b", samples: [emptySample(3)] });
    expect(ask(revisions, id).message).toEqual({
      error: "a\n\ndata: b",
      readMs: 2,
      samples: [emptySample(2), emptySample(3)],
    });
  });

  it("has everything for a new browser, and for one that has seen an earlier run", () => {
    const [earlier, revisions] = [new PageRevisions(), new PageRevisions()];
    earlier.add({ readMs: 1 });
    revisions.add({ readMs: 2 });
    for (const id of [undefined, ask(earlier).id])
      expect(ask(revisions, id).message).toEqual({ readMs: 2, samples: [] });
  });

  it("has the latest 600 samples", () => {
    const revisions = new PageRevisions();
    for (let timeMs = 1; timeMs <= 700; timeMs++) revisions.add({ samples: [emptySample(timeMs)] });
    const { samples } = ask(revisions).message;
    expect([samples.length, samples[0]]).toEqual([600, emptySample(101)]);
  });
});
