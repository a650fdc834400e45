// Messages contain commands that an administrator pastes into a shell, often as root. Every path, name or address in
// such a command goes through this file:
//
//   `chmod 400 ${shellPath(keyFile)}`            chmod 400 '/etc/shop keys/authkey'
//   `ssh ${shellWord(host)} ${shellWord(line)}`  the remote shell parses `line` again, so its words are quoted twice
import { CONTROL } from "./escape-controls.ts";

/** Words that mean the same with and without quotes. zsh expands a leading "=". */
const PLAIN = /^(?!=)[\w@%+=:,./-]+$/;

const encoder = new TextEncoder();

/** Quotes a text so that a POSIX shell reads it as one word, and expands nothing. Plain words are not changed. */
export function shellWord(text: string): string {
  if (PLAIN.test(text)) return text;
  if (text.search(CONTROL) < 0) return `'${text.replaceAll("'", "'\\''")}'`;
  // Control characters are never printed, so the shell has to produce them. All shells can do that with printf, but
  // they drop line breaks at the end of its output. Those need $'\n', which older versions of dash lack.
  let end = text.length;
  while (text[end - 1] === "\n") end--;
  const format = text.slice(0, end).replace(/[^\w ./]/gu, octalEscapes);
  return `"$(printf '${format}')"${"$'\\n'".repeat(text.length - end)}`;
}

/** Quotes a path like {@link shellWord}. A path that begins with a dash gets "./", so that it is not taken for an option. */
export function shellPath(path: string): string {
  return shellWord(path.startsWith("-") ? `./${path}` : path);
}

/** Quotes a command's last operand like {@link shellWord}. An operand that begins with a dash is preceded by "--". */
export function shellOperand(text: string): string {
  return `${text.startsWith("-") ? "-- " : ""}${shellWord(text)}`;
}

function octalEscapes(character: string): string {
  return Array.from(encoder.encode(character), (byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
}
