import { type PageMessage, SAMPLES_MAX } from "../src/exporter/page-state.ts";

/** The page's current view of the cluster. */
export interface LiveView extends Required<PageMessage> {
  /** Whether the exporter is connected. */
  readonly live: boolean;
  /** Whether the next update is overdue. */
  readonly overdue: boolean;
}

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
  // The charts need rising times, even if the exporter's clock was set back.
  const added = (message.samples ?? []).filter(({ timeMs }) => timeMs > last);
  const samples = added.length === 0 ? view.samples : [...view.samples, ...added].slice(-SAMPLES_MAX);
  return { ...view, ...message, samples, live: true, overdue: false };
}

/** Whether the view shows the present. */
export function isCurrent({ live, overdue, error }: LiveView): boolean {
  return live && !overdue && error === null;
}

/** Subscribes to the exporter and returns a function that unsubscribes. The browser repeats its request by itself. */
export function followExporter(setView: (change: (view: LiveView) => LiveView) => void): () => void {
  let silence = 0;
  let isAnswered = false;
  const source = new EventSource("live");
  source.onmessage = ({ data }) => {
    clearTimeout(silence);
    silence = setTimeout(() => setView((view) => ({ ...view, overdue: true })), SILENCE_MS);
    setView((view) => withUpdate(view, JSON.parse(data)));
  };
  source.onopen = () => {
    isAnswered = true;
  };
  // The end of each response is also reported as an error.
  source.onerror = () => {
    if (!isAnswered) setView((view) => ({ ...view, live: false }));
    isAnswered = false;
  };
  return () => {
    clearTimeout(silence);
    source.close();
  };
}
