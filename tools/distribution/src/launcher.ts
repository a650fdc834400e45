/**
 * The first lines of a program, which start Node. They are `#!/usr/bin/env node`, or, where Node needs an option,
 * `#!/usr/bin/env sh` and a JavaScript comment that the shell runs.
 */
const LAUNCHER = /^#!\/usr\/bin\/env (?:node|sh\n\/\/.*; exec node(?<option> \S+) "\$0" "\$@")$/m;

/**
 * Makes a program start the given Node directly. Without `env`, the shebang line has room for the option.
 * @throws Error when the program does not begin with one of the two forms
 */
export function withInterpreter(program: string, node: string): string {
  if (!LAUNCHER.test(program)) throw new Error(`A program begins with "${program.split("\n", 1)[0]}"`);
  return program.replace(LAUNCHER, `#!${node}$<option>`);
}
