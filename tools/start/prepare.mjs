// @ts-check
// The script `prepare`, which npm runs after it has installed this repository's dependencies. In a checkout it does
// nothing. To install from a git URL, npm makes a temporary clone, runs this script there, and packs what it finds
// afterwards. The script builds that clone, and replaces its files with those of the npm tarball.
import { fileURLToPath } from "node:url";
import { isCloneOfNpm, localEnvironment, removeGlobalLink } from "./git-clone.mjs";
import { runSilently } from "./installation.mjs";

const root = fileURLToPath(new URL("../..", import.meta.url));

if (isCloneOfNpm(root)) {
  const options = removeGlobalLink(root, process.env) ? ["--with-native"] : [];
  const env = localEnvironment(process.env);
  runSilently(root, "npm", ["run", "build"], env);
  const replaceFiles = ["tools/distribution/dist/git-clone-main.js", "--delete-workspace", ...options];
  runSilently(root, process.execPath, replaceFiles, env);
}
