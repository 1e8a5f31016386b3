// Parses `.env` files. The parser of Node.js has different faults in each version, and dotenv takes the
// backslashes of Windows for escapes.

/** `NAME=`, or `NAME: ` as in YAML. */
const NAME = /^[^\S\n]*(?:export[ \t]+)?(?:([\w.-]+):[ \t]|([^\s#=][^#=\n]*)=)/gm

/** What may follow a closing quote. */
const END = String.raw`(?=[^\S\n]*(?:[,;][^\S\n]*)?(?:#|\n|$))`

/** A line break before another variable or a comment. */
const NEXT_ENTRY = String.raw`\n(?:[^\S\n]*(?:#|[\w.-]+:[ \t])|[^\n='"\x60]+=)`

/** The forms of a quoted value, in order of precedence. The value may have several lines. */
const QUOTED = [
  // A backslash escapes a quote if an unescaped quote closes the value before the next entry.
  String.raw`\s*(['"\x60])((?:(?!\1)[^])*\\\1(?:\\\1|(?!\1|${NEXT_ENTRY})[^])*)(?<![^\\]\\)\1${END}`,
  // The next quote closes the value, also behind the backslash of a folder.
  String.raw`\s*(['"\x60])((?:(?!\1)[^])*)\1(?!(?<=\\.)#)${END}`,
  // The value contains escaped quotes, and keeps their backslashes.
  String.raw`\s*(['"\x60])((?:\\\1|(?!\1)[^])*)\1${END}`,
  // The value contains bare quotes, as JSON does.
  String.raw`[^\S\n]*(['"\x60])([^#\n]*)\1${END}`,
].map(source => new RegExp(source, 'y'))

/** A value up to its comment. It may begin with a quoted word, as a command does. */
const PLAIN = /[^\S\n]*(?:"[^"\n]*"|'[^'\n]*')?[^#\n]*/y

/** Returns the variables of a `.env` file. Lines without an assignment mean nothing. */
export function parseVariables(file: string): Map<string, string> {
  const text = file.replace(/\r\n?/g, '\n')
  const variables = new Map<string, string>()
  for (let at = 0; ;) {
    const name = matchAt(NAME, text, at)
    if (name === null) return variables
    at = name.index + name[0].length
    const quoted = QUOTED.map(form => matchAt(form, text, at)).find(match => match !== null)
    const [written, quote, inner = written.trim()] = quoted ?? matchAt(PLAIN, text, at)!
    variables.set(name[1] ?? name[2]!.trim(), quote === '"' ? withLineEnds(inner) : inner)
    at += written.length
  }
}

function matchAt(pattern: RegExp, text: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at
  return pattern.exec(text)
}

/** A `\r` without `\n` is part of a name or a path, such as `CORP\robert`. */
function withLineEnds(value: string): string {
  return value.replaceAll('\\r\\n', '\r\n').replaceAll('\\n', '\n')
}
