import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it, onTestFinished } from "vitest";
import { stallChart } from "./charts.mjs";
import { deadLinks } from "./dead-links.mjs";
import { type Item, sidebar } from "./navigation.mjs";
import { listDocuments, pageOf, stagePages } from "./pages.mjs";

const root = fileURLToPath(new URL("../../", import.meta.url));
const read = (path: string) => readFileSync(join(root, path), "utf8");

function links(items: Item[]): string[] {
  return items.flatMap((item) => item.link ?? links(item.items ?? []));
}

describe("the sidebar", () => {
  it("has four sections, which list every document but the front page once", () => {
    const documents = listDocuments(root);
    const sections = sidebar(root, documents);
    expect(sections.map(({ text }) => text)).toEqual([
      "Administrators",
      "Programmers",
      "Contributors",
      "Protocols",
    ]);
    expect([...links(sections), "/index.md"].sort()).toEqual(
      documents.map((path) => `/${pageOf(path)}`).sort(),
    );
  });
});

describe("staging", () => {
  /** Stages a README beside a source file. @returns a function that reads a staged page */
  function stage(readme: string): (page: string) => string {
    const folder = mkdtempSync(join(tmpdir(), "site-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    mkdirSync(join(folder, "src"));
    writeFileSync(join(folder, "src/app.mjs"), "run();\n");
    writeFileSync(join(folder, "README.md"), readme);
    stagePages(folder, ["README.md"], join(folder, "pages"));
    return (page) => readFileSync(join(folder, "pages", page), "utf8");
  }

  it("makes a page of a linked source file, and leaves code alone", () => {
    const page = stage("[app](src/app.mjs) [top](README.md#top) `calls[0](x)`");
    expect(page("index.md")).toBe("[app](./src/app.mjs.md) [top](./index.md#top) `calls[0](x)`");
    expect(page("src/app.mjs.md")).toContain("```js\nrun();\n```");
  });

  it("leaves out comments, which hide declarations for the examples", () => {
    expect(stage("a\n<!--\nhidden\n-->\nb")("index.md")).toBe("a\n\nb");
  });

  it("refuses a link to a file that does not exist", () => {
    expect(() => stage("[gone](gone.md)")).toThrow("README.md links to gone.md, which is not a file");
  });
});

it("finds dead files and anchors, also on pages to which nothing links", () => {
  const folder = mkdtempSync(join(tmpdir(), "site-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const alive = ["../", "/index.html#top", "#self", "https://example.org/gone"];
  const dead = ["../#gone", "#top", "gone.html"];
  const anchors = [...alive, ...dead].map((link) => `<a class="x" href="${link}">`).join("");
  mkdirSync(join(folder, "api"));
  writeFileSync(join(folder, "index.html"), '<h1 id="top">');
  writeFileSync(join(folder, "api/page.html"), `<p id="self">${anchors}<img src="gone.png">`);
  expect(deadLinks(folder)).toEqual([...dead, "gone.png"].map((link) => ({ page: "/api/page.html", link })));
});

it("the chart has the rows of lost hosts, without their sum", () => {
  const table =
    "| hosts reset, when one host | C | ours |\n|-|-|-|\n| flaps | 3.00 | 0.45 |\n| sum | 1.00 | 1.00 |\n";
  const chart = stallChart(table + read("docs/administrators/performance.md"));
  expect(chart.split(">flaps<")[1]?.match(/[\d.]+(?=<)/g)).toEqual(["3.00", "0.45"]);
});

it("the chart keeps a long stall within the picture", () => {
  const row = "| a host goes silent | 90,000 ms | 45,000 ms |\n| with the option | - | 900 ms |\n";
  const chart = stallChart(row + read("docs/administrators/performance.md"));
  const widths = chart.split(">a host goes silent<")[1]?.match(/(?<=width=")\d+/g);
  expect(widths?.slice(0, 3)).toEqual(["360", "180", "4"]);
});

it("docs/administrators/stalls.svg shows the measured table; vitest -u draws it again", async () => {
  const chart = stallChart(read("docs/administrators/performance.md"));
  await expect(chart).toMatchFileSnapshot(join(root, "docs/administrators/stalls.svg"));
});
