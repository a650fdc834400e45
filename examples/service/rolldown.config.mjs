import { globSync, readFileSync, writeFileSync } from "node:fs";

// Lets the types find a library as `@corosync/service` or as `corosync/service`; see `imports` in package.json.
function redirectTypes() {
  for (const file of globSync("dist/**/*.d.ts"))
    writeFileSync(
      file,
      readFileSync(file, "utf8").replace(/(?<=(from |import\()["'])@corosync\//g, "#corosync/"),
    );
}

// Bundles the service with everything that it imports, so that a host or a program needs only this one file.
export default {
  input: "src/service.ts",
  platform: "node",
  plugins: [
    { name: "redirect-types", writeBundle: redirectTypes },
    // A map of the libraries would double the file's size.
    {
      name: "map-only-own-code",
      transform: (code, file) => (file.includes("node_modules") ? { code, map: { mappings: "" } } : null),
    },
  ],
  // With the source map, stacks name your files and lines.
  output: {
    file: "dist/addresses.mjs",
    codeSplitting: false,
    sourcemap: "inline",
    sourcemapExcludeSources: true,
  },
};
