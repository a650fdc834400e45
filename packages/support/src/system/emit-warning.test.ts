import { expect, test, vi } from "vitest";
import { emitWarning } from "./emit-warning.ts";

test("a warning has no control characters", () => {
  using warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  emitWarning("a\n\x1b[2K", "ClusterWarning");
  expect(warn).toHaveBeenCalledWith("a\\n\\x1b[2K", "ClusterWarning");
});
