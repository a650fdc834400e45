// @ts-check

/**
 * The rows of the table of stalls that are drawn. `option` is a setting, with which the next row was measured.
 *
 * @type {{ row: string, label?: string, option?: string }[]}
 */
const FAILURES = [
  {
    row: "a daemon is killed, its host stays up",
    label: "a daemon is killed",
    option: "trust_port_unreachable: yes",
  },
  { row: "a host goes silent", option: "failure_timeout: 800" },
  { row: "one of two links is cut" },
  { row: "the preferred of two links loses 20 %, all nodes send", label: "one of two links loses 20 %" },
  { row: "the only link to one node loses 10 %", label: "a node's only link loses 10 %" },
];
/** The first cell of the table of lost hosts. Its rows down to the sum are drawn, on a scale of their own. */
const UNSTABLE_TABLE = "hosts reset, when one host";
const WIDTH = 720;
const LEFT = 260;
/** The pixels of the longest bar in each panel. The rest of the width is for its figure. */
const LONGEST_BAR = 360;
const LINE = 20;
const GREY = "#8a8f98";
const BLUE = "#3451b2";

/** @typedef {{ name: string, colour: string, figure: string, value: number }} Bar */

/**
 * Returns the cells of a table's row, or of a row after it.
 *
 * @param {string} markdown
 * @param {string} title the first cell
 */
function cellsOf(markdown, title, later = 0) {
  const table = markdown.split("\n").map((line) => line.split("|").map((cell) => cell.trim()));
  const index = table.findIndex((cells) => cells[1] === title);
  if (index < 0) throw new Error(`no table has a row "${title}"`);
  return table[index + later]?.slice(2).map((cell) => Number.parseFloat(cell.replace(/[\s,]/g, ""))) ?? [];
}

/**
 * Draws the stalls and the lost hosts of C and of our nodes as a bar chart.
 *
 * @param {string} markdown the text of docs/administrators/performance.md
 * @returns {string} an SVG image
 */
export function stallChart(markdown) {
  const bar = (name = "", colour = "", ms = 0) => {
    const figure = `${(ms / 1000).toFixed(ms < 1000 ? 2 : 1)} s`;
    return { name, colour, figure, value: ms };
  };
  const groups = FAILURES.map(({ row, label = row, option }) => {
    const [c, ours] = cellsOf(markdown, row);
    const bars = [bar("C", GREY, c), bar("ours", BLUE, ours)];
    if (option) bars.push(bar(`ours with ${option}`, "#18794e", cellsOf(markdown, row, 1)[1]));
    return { label, bars };
  });
  const hosts = (name = "", colour = "", figure = "") => ({
    name,
    colour,
    figure,
    value: Number(figure),
  });
  const unstable = unstableRows(markdown).map(([label = "", c, ours]) => ({
    label,
    bars: [hosts("C", GREY, c), hosts("ours", BLUE, ours)],
  }));
  return barChart("Stalls and lost hosts", [
    { heading: "Stall after a failure in a ring of three nodes (shorter is better)", groups },
    {
      heading: "Hosts reset by a model of a watchdog in selected events: one of three hosts …",
      groups: unstable,
    },
  ]);
}

/** @param {string} markdown */
function unstableRows(markdown) {
  const rows = markdown.split("\n").map((line) =>
    line
      .split("|")
      .slice(1)
      .map((cell) => cell.trim()),
  );
  const head = rows.findIndex(([title]) => title === UNSTABLE_TABLE);
  const sum = rows.findIndex(([title], index) => index > head && title === "sum");
  return head < 0 ? [] : rows.slice(head + 2, sum);
}

/**
 * @param {string} title
 * @param {{ heading: string, groups: { label: string, bars: Bar[] }[] }[]} panels
 */
function barChart(title, panels) {
  const shapes = [];
  let y = 0;
  for (const { heading, groups } of panels.filter((panel) => panel.groups.length > 0)) {
    shapes.push(
      `<text x="${WIDTH / 2}" y="${y + 26}" text-anchor="middle" font-weight="bold">${heading}</text>`,
    );
    y += 46;
    const highest = Math.max(1, ...groups.flatMap(({ bars }) => bars.map(({ value }) => value)));
    for (const { label, bars } of groups) {
      shapes.push(`<text x="${LEFT - 10}" y="${y + 12}" text-anchor="end">${label}</text>`);
      for (const bar of bars) {
        const width = Math.max(1, Math.round((bar.value / highest) * LONGEST_BAR));
        shapes.push(
          `<rect x="${LEFT}" y="${y}" width="${width}" height="${LINE - 4}" fill="${bar.colour}"/>`,
          `<text x="${LEFT + width + 6}" y="${y + 12}"><tspan font-weight="bold">${bar.figure}</tspan> ${bar.name}</text>`,
        );
        y += LINE;
      }
      y += 14;
    }
  }
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${y}" viewBox="0 0 ${WIDTH} ${y}" font-family="sans-serif" font-size="13" fill="#222">
<title>${title}</title>
<rect width="100%" height="100%" rx="8" fill="#fff"/>
${shapes.join("\n")}
</svg>
`;
}
