import { useEffect, useRef } from "preact/hooks";
import UPlot from "uplot";
import type { PageNode, Sample } from "../src/exporter/page-state.ts";
import { numberText } from "./number-text.ts";
import { timeText } from "./time-text.ts";

interface Line {
  readonly title: string;
  readonly value: (sample: Sample) => number | null;
}

interface ChartProps {
  readonly title: string;
  readonly unit: string;
  readonly lines: readonly Line[];
  readonly samples: readonly Sample[];
}

const MESSAGES: readonly Line[] = [
  { title: "sent", value: ({ sentPerSecond }) => sentPerSecond },
  { title: "received", value: ({ receivedPerSecond }) => receivedPerSecond },
  { title: "retransmitted", value: ({ resentPerSecond }) => resentPerSecond },
];
const TOKENS: readonly Line[] = [{ title: "received", value: ({ tokensPerSecond }) => tokensPerSecond }];
const CHART_HEIGHT = 150;

interface Props {
  readonly samples: readonly Sample[];
  readonly nodes: readonly PageNode[];
}

/** Live charts of the ring's activity. */
export function Activity({ samples, nodes }: Props) {
  const own = nodes.find(({ isLocal }) => isLocal);
  const foreign = samples.filter(({ nodeId }) => nodeId !== null && nodeId !== own?.nodeId).at(-1);
  const links = Math.max(0, ...samples.map(({ latencyMs }) => latencyMs.length));
  const latencies = Array.from(
    { length: links },
    (_, link): Line => ({
      title: `link ${link}`,
      value: ({ latencyMs }) => latencyMs[link] ?? null,
    }),
  );
  const hasLatencies = samples.some(({ latencyMs }) => latencyMs.some((one) => one !== null));
  return (
    <section class="activity" aria-labelledby="activity">
      <h2 id="activity">Activity</h2>
      {foreign !== undefined && (
        <p class="quiet">
          Measured on <bdi>{own?.name}</bdi> since {timeText(foreign.timeMs)}, and on another node before
          that.
        </p>
      )}
      <div class="charts">
        <Chart title="Multicast packets" unit="per second" lines={MESSAGES} samples={samples} />
        <Chart
          title="Tokens"
          unit="per second; few while the ring is idle"
          lines={TOKENS}
          samples={samples}
        />
        {hasLatencies && (
          <Chart
            key={links}
            title="Links"
            unit="ms to the slowest member"
            lines={latencies}
            samples={samples}
          />
        )}
      </div>
    </section>
  );
}

/** A chart, with its latest values as text for everyone, including users of screen readers. */
function Chart({ title, unit, lines, samples }: ChartProps) {
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot | null>(null);
  const data: UPlot.AlignedData = [
    samples.map(({ timeMs }) => timeMs / 1000),
    ...lines.map(({ value }) => samples.map(value)),
  ];
  useEffect(() => {
    const element = container.current!;
    const dark = matchMedia("(prefers-color-scheme: dark)");
    const draw = () => {
      plot.current?.destroy();
      plot.current = new UPlot(chartOptions(element, lines), plot.current?.data ?? data, element);
    };
    draw();
    const sizes = new ResizeObserver(() =>
      plot.current?.setSize({ width: element.clientWidth, height: CHART_HEIGHT }),
    );
    sizes.observe(element);
    // The chart is drawn on a canvas, so it must be redrawn when the colour scheme changes.
    dark.addEventListener("change", draw);
    return () => {
      dark.removeEventListener("change", draw);
      sizes.disconnect();
      plot.current?.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData(data), [samples]);
  const latest = samples.at(-1);
  return (
    <figure>
      <figcaption>
        <h3>
          {title} <small>{unit}</small>
        </h3>
        <ul class="legend">
          {lines.map((line, index) => (
            <li key={line.title} class={`line-${index % LINE_COLOURS}`}>
              {line.title} <b>{numberText(latest === undefined ? null : line.value(latest))}</b>
            </li>
          ))}
        </ul>
      </figcaption>
      <div ref={container} class="chart" aria-hidden="true" />
    </figure>
  );
}

/** The number of line colours in page.css. */
const LINE_COLOURS = 4;

function chartOptions(element: HTMLElement, lines: readonly Line[]): UPlot.Options {
  const style = getComputedStyle(element);
  const colour = (name: string) => style.getPropertyValue(name).trim();
  const axis: UPlot.Axis = {
    stroke: colour("--quiet"),
    font: "11px system-ui, sans-serif",
    grid: { stroke: colour("--rule"), width: 1 },
    ticks: { show: false },
  };
  return {
    width: element.clientWidth,
    height: CHART_HEIGHT,
    legend: { show: false },
    cursor: { show: false },
    padding: [8, 26, 0, 0],
    scales: { y: { range: (_plot, _least, most) => [0, Math.max(1, most * 1.1)] } },
    axes: [
      { ...axis, grid: { show: false }, size: 24, space: 70, values: "{HH}:{mm}:{ss}" },
      { ...axis, size: 44, space: 32, values: (_plot, values) => values.map(numberText) },
    ],
    series: [
      {},
      ...lines.map(({ title }, index) => ({
        label: title,
        stroke: colour(`--line-${index % LINE_COLOURS}`),
        width: 1.75,
        points: { show: false },
      })),
    ],
  };
}
