// @ts-check
// The temporary clone that npm makes to install this repository from a git URL. See prepare.mjs.
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from "node:fs";
import { join } from "node:path";

/**
 * Returns true if the folder is a clone in npm's cache, which npm deletes after packing it. The files of such a clone
 * are replaced, so this depends on the path alone: a real checkout could inherit any environment variable.
 *
 * @param {string} folder
 */
export function isCloneOfNpm(folder) {
  return /\/_cacache\/tmp\/git-clone[^/]+\/?$/.test(folder);
}

/**
 * npm 11 passes `--global` on to the `npm install` that it runs in the clone. That command installs no dependencies,
 * and replaces the package's new folder in the global prefix with a link to the clone. npm would then unpack the
 * package through the link, and delete it with the clone. This function puts an empty folder in place of the link.
 *
 * @param {string} clone
 * @param {NodeJS.ProcessEnv} env the variables that npm gives to a script
 * @returns {boolean} whether there was such a link, so that the dependencies in the replaced folder are lost
 */
export function removeGlobalLink(clone, { npm_config_global_prefix: prefix, npm_package_name: name }) {
  if (prefix === undefined || name === undefined) return false;
  const link = join(prefix, "lib/node_modules", name);
  if (!leadsTo(link, clone)) return false;
  unlinkSync(link);
  mkdirSync(link);
  return true;
}

/** @param {string} link @param {string} folder */
function leadsTo(link, folder) {
  return existsSync(link) && lstatSync(link).isSymbolicLink() && realpathSync(link) === realpathSync(folder);
}

/**
 * Returns the variables with which npm installs the clone's own dependencies, even during a global installation. It
 * runs no install scripts: the build needs none, and `prepare` would start itself again.
 *
 * @param {NodeJS.ProcessEnv} env the variables that npm gives to a script
 * @returns {NodeJS.ProcessEnv}
 */
export function localEnvironment(env) {
  // npm accepts --allow-scripts only in a global installation.
  const { npm_config_allow_scripts: _, ...kept } = env;
  return {
    ...kept,
    npm_config_global: "false",
    npm_config_location: "project",
    npm_config_ignore_scripts: "true",
  };
}
