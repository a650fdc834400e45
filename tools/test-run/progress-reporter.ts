import { DefaultReporter, type TestModule, type TestSpecification } from "vitest/node";

const PROGRESS_LINES = 5;

/** Vitest's usual report, with the progress in place of a line for each file. */
export default class ProgressReporter extends DefaultReporter {
  #files = 0;
  #done = 0;

  override onTestRunStart(files: readonly TestSpecification[]): void {
    super.onTestRunStart(files);
    this.#files = files.length;
  }

  protected override printTestModule(file: TestModule): void {
    // The failures follow in full at the end.
    if (!file.ok()) this.log(`failed: ${file.relativeModuleId}`);
    for (const test of file.children.allTests()) {
      const result = test.result();
      if (result.state === "skipped" && result.note) this.log(`skipped: ${test.fullName}: ${result.note}`);
    }
    this.#done++;
    // On a terminal, vitest keeps its own counters up to date.
    if (!this.isTTY && this.#done % Math.ceil(this.#files / PROGRESS_LINES) === 0)
      this.log(`${this.#done} of ${this.#files} files`);
  }
}
