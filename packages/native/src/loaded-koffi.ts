import { requireKoffi } from "./koffi.ts";

/** For the modules that `loadNative` imports. Importing this module throws if koffi cannot be loaded. */
export const koffi: ReturnType<typeof requireKoffi> = requireKoffi();
