import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { type Cluster, CsError } from "@corosync/client";
import { createExporter, type ExporterOptions } from "@corosync/tools";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { expect, onTestFinished } from "vitest";

/** How long a page may take to show a change in the cluster, including a token timeout. */
export const TIMEOUT_MS = 20_000;

export function shows(page: Page, text: string | RegExp): Promise<void> {
  return page.getByText(text).first().waitFor({ timeout: TIMEOUT_MS });
}

/**
 * Returns for each chart the widths in pixels of its lines' unbroken stretches. A stretch has the colour of one of the
 * legend's entries. The axes and the grid have other colours, so a chart without data has none.
 */
export function chartStretches(page: Page): Promise<number[][]> {
  return page.evaluate(`[...document.querySelectorAll(".chart")].map((chart) => {
    const canvas = chart.querySelector("canvas");
    if (canvas === null) return [];
    // Chromium warns when the same canvas is read again and again.
    const copy = new OffscreenCanvas(canvas.width, canvas.height).getContext("2d");
    copy.drawImage(canvas, 0, 0);
    const { data } = copy.getImageData(0, 0, canvas.width, canvas.height);
    const columns = Array(canvas.width).fill(" ");
    for (const { className } of chart.parentElement.querySelectorAll(".legend li")) {
      const colour = getComputedStyle(chart).getPropertyValue("--" + className).match(/\\w\\w/g);
      for (let at = 0; at < data.length; at += 4)
        if (colour.every((hex, part) => Math.abs(data[at + part] - parseInt(hex, 16)) < 4))
          columns[(at / 4) % canvas.width] = "x";
    }
    // A line that crosses the grid is blended with it.
    return (columns.join("").match(/x( {0,3}x)*/g) ?? []).map(({ length }) => length);
  })`);
}

/**
 * Serves the page from this process until the test ends, and returns its address.
 * @param node returns the node to connect to, or undefined if none is running
 */
export async function servePage(
  node: () => Cluster | undefined,
  remote: ExporterOptions["remote"] = null,
): Promise<string> {
  const connect = async (): Promise<Cluster> => {
    const running = node();
    if (running === undefined) throw new CsError("CS_ERR_LIBRARY", "connect");
    // Closing an embedded node would stop it.
    return Object.create(running, { close: { value: async () => undefined } });
  };
  const server = createExporter({ connect, log: () => undefined, page: true, remote });
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `${remote === null ? "http" : "https"}://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

/** Opens a page in a new profile, until the test ends. The test fails if a script in that profile throws. */
export async function openPage(
  browser: Browser,
  url: string,
  options: BrowserContextOptions = {},
): Promise<Page> {
  // Without the token's animation, an open page needs no processor time.
  const context = await browser.newContext({ reducedMotion: "reduce", ...options });
  const errors: Error[] = [];
  context.on("weberror", (error) => errors.push(error.error()));
  onTestFinished(async () => {
    await context.close();
    expect(errors).toEqual([]);
  });
  const page = await context.newPage();
  await page.goto(url);
  return page;
}
