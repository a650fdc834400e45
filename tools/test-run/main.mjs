// @ts-check
// The script for `npm test`. It is plain JavaScript, because nothing is installed or built yet.
await (process.argv.length > 2 ? import("./run-suites.mjs") : import("./test-run.mjs"));
