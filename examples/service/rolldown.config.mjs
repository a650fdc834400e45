// Bundles the service with everything that it imports, so that a host needs only this one file.
export default {
  input: "dist/service.js",
  platform: "node",
  output: { file: "dist/addresses.mjs", codeSplitting: false },
};
