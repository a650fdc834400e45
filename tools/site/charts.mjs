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
const WIDTH = 680;
const LEFT = 220;
const PIXELS_A_SECOND = 21;
const LINE = 20;
const GREY = "#8a8f98";
const BLUE = "#3451b2";

/** @typedef {{ name: string, colour: string, figure: string, width: number }} Bar */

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
 * Draws the stalls of C and of our nodes as a bar chart.
 *
 * @param {string} markdown the text of docs/performance-appendix.md
 * @returns {string} an SVG image
 */
export function stallChart(markdown) {
  const bar = (name = "", colour = "", ms = 0) => {
    const figure = `${(ms / 1000).toFixed(ms < 1000 ? 2 : 1)} s`;
    return { name, colour, figure, width: (ms / 1000) * PIXELS_A_SECOND };
  };
  const groups = FAILURES.map(({ row, label = row, option }) => {
    const [c, ours] = cellsOf(markdown, row);
    const bars = [bar("C", GREY, c), bar("ours", BLUE, ours)];
    if (option) bars.push(bar(`ours with ${option}`, "#18794e", cellsOf(markdown, row, 1)[1]));
    return { label, bars };
  });
  return barChart("Stall after a failure", "in a ring of three nodes", groups);
}

/**
 * @param {string} title
 * @param {string} conditions
 * @param {{ label: string, bars: Bar[] }[]} groups
 */
function barChart(title, conditions, groups) {
  const shapes = [];
  let y = 46;
  for (const { label, bars } of groups) {
    shapes.push(`<text x="${LEFT - 10}" y="${y + 12}" text-anchor="end">${label}</text>`);
    for (const bar of bars) {
      const width = Math.max(1, Math.round(bar.width));
      shapes.push(
        `<rect x="${LEFT}" y="${y}" width="${width}" height="${LINE - 4}" fill="${bar.colour}"/>`,
        `<text x="${LEFT + width + 6}" y="${y + 12}"><tspan font-weight="bold">${bar.figure}</tspan> ${bar.name}</text>`,
      );
      y += LINE;
    }
    y += 14;
  }
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${y}" viewBox="0 0 ${WIDTH} ${y}" font-family="sans-serif" font-size="13" fill="#222">
<title>${title}</title>
<rect width="100%" height="100%" rx="8" fill="#fff"/>
<text x="${WIDTH / 2}" y="26" text-anchor="middle" font-weight="bold">${title} ${conditions} (shorter is better)</text>
${shapes.join("\n")}
</svg>
`;
}
