// Runs a bundled program from code that V8 compiled during the build, because a tool otherwise spends much of its short
// life compiling. The build copies this file beside the bundles and runs it there to write the caches.
const { readFileSync, writeFileSync } = require("node:fs");
const { Script } = require("node:vm");

const bundleOf = (name) => `${__dirname}/${name}.cjs`;
const cacheOf = (name) => `${__dirname}/${name}.cache`;

/**
 * Returns the bytes that a cache must begin with: the Node and the source that it was made for. V8 checks only the length
 * of the source and its own version, which several releases of Node share although they patch V8 differently.
 */
function stampOf(source) {
  return Buffer.concat([
    Buffer.from(JSON.stringify([process.arch, process.versions, source.length])),
    source,
  ]);
}

/** V8 compiles the source by itself if there is no cache or if it rejects the cache. */
function compile(name, source, cachedData) {
  const wrapped = `(function (exports, require, module, __filename, __dirname) {${source}\n})`;
  // The file name goes into the cache, so it must not contain the folder of the build.
  return new Script(wrapped, { filename: `${name}.cjs`, cachedData });
}

function readCache(name, source) {
  try {
    const cache = readFileSync(cacheOf(name));
    const stamp = stampOf(source);
    return stamp.equals(cache.subarray(0, stamp.length)) ? cache.subarray(stamp.length) : undefined;
  } catch {
    return undefined;
  }
}

function writeCache(name) {
  const { setFlagsFromString } = require("node:v8");
  const source = readFileSync(bundleOf(name));
  // V8 normally compiles a function at its first call. The flag is set back because a cache records the flags.
  setFlagsFromString("--no-lazy");
  const script = compile(name, source);
  setFlagsFromString("--lazy");
  writeFileSync(cacheOf(name), Buffer.concat([stampOf(source), script.createCachedData()]));
}

/** Starts a program. @returns whether its cache was used */
exports.run = (name) => {
  const file = bundleOf(name);
  const source = readFileSync(file);
  const script = compile(name, source, readCache(name, source));
  const program = { exports: {}, loaded: true };
  // The parts that a program loads later require its bundle, which must not run a second time.
  require.cache[file] = program;
  script.runInThisContext()(program.exports, require, program, file, __dirname);
  return script.cachedDataRejected === false;
};

if (require.main === module) for (const name of process.argv.slice(2)) writeCache(name);
