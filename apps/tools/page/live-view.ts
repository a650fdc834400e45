import type { PageMessage } from "../src/exporter/page-state.ts";

/** The page's current view of the cluster. */
export interface LiveView extends Required<PageMessage> {
  /** Whether the exporter is connected. */
  readonly live: boolean;
  /** Whether the next update is overdue. */
  readonly overdue: boolean;
}

/** Charts go back this many samples. */
const SAMPLES_MAX = 600;
/** A view counts as old after this time without a message. The exporter sends one every second or two. */
const SILENCE_MS = 5000;

export const EMPTY_VIEW: LiveView = {
  live: false,
  error: null,
  overdue: false,
  cluster: null,
  readMs: null,
  critical: null,
  samples: [],
  history: [],
  groups: null,
};

/** Returns the view with a message applied. */
export function withUpdate(view: LiveView, message: PageMessage): LiveView {
  const last = view.samples.at(-1)?.timeMs ?? 0;
  // A new connection repeats samples that the previous one already delivered.
  const added = (message.samples ?? []).filter(({ timeMs }) => timeMs > last);
  const samples = added.length === 0 ? view.samples : [...view.samples, ...added].slice(-SAMPLES_MAX);
  return { ...view, ...message, samples, live: true, overdue: false };
}

/** Whether the view shows the present. */
export function isCurrent({ live, overdue, error }: LiveView): boolean {
  return live && !overdue && error === null;
}

/** Subscribes to the exporter and returns a function that unsubscribes. The browser reconnects by itself. */
export function followExporter(setView: (change: (view: LiveView) => LiveView) => void): () => void {
  const lost = () => setView((view) => ({ ...view, live: false }));
  let silence = 0;
  const source = new EventSource("live");
  source.onmessage = ({ data }) => {
    clearTimeout(silence);
    silence = setTimeout(() => setView((view) => ({ ...view, overdue: true })), SILENCE_MS);
    setView((view) => withUpdate(view, JSON.parse(data)));
  };
  source.onerror = lost;
  return () => {
    clearTimeout(silence);
    source.close();
  };
}
