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

/**
 * Draws the stalls of C and of our nodes as a bar chart.
 *
 * @param {string} markdown the text of docs/performance-appendix.md
 * @returns {string} an SVG image
 */
export function stallChart(markdown) {
  const table = markdown.split("\n").map((line) => line.split("|").map((cell) => cell.trim()));
  const shapes = [];
  let y = 46;
  for (const { row, label = row, option } of FAILURES) {
    const index = table.findIndex((cells) => cells[1] === row);
    if (index < 0) throw new Error(`the table of stalls has no row "${row}"`);
    const bars = [
      { name: "C", ms: table[index]?.[2], colour: "#8a8f98" },
      { name: "ours", ms: table[index]?.[3], colour: "#3451b2" },
    ];
    if (option) bars.push({ name: `ours with ${option}`, ms: table[index + 1]?.[3], colour: "#18794e" });
    shapes.push(`<text x="${LEFT - 10}" y="${y + 12}" text-anchor="end">${label}</text>`);
    for (const { name, ms = "", colour } of bars) {
      const seconds = Number(ms.replace(/\s/g, "")) / 1000;
      const width = Math.max(1, Math.round(seconds * PIXELS_A_SECOND));
      const figure = seconds.toFixed(seconds < 1 ? 2 : 1);
      shapes.push(
        `<rect x="${LEFT}" y="${y}" width="${width}" height="${LINE - 4}" fill="${colour}"/>`,
        `<text x="${LEFT + width + 6}" y="${y + 12}"><tspan font-weight="bold">${figure} s</tspan> ${name}</text>`,
      );
      y += LINE;
    }
    y += 14;
  }
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${y}" viewBox="0 0 ${WIDTH} ${y}" font-family="sans-serif" font-size="13" fill="#222">
<title>Stall after a failure</title>
<rect width="100%" height="100%" rx="8" fill="#fff"/>
<text x="${WIDTH / 2}" y="26" text-anchor="middle" font-weight="bold">Stall after a failure in a ring of three nodes (shorter is better)</text>
${shapes.join("\n")}
</svg>
`;
}
