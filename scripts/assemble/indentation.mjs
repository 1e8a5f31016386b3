// Indents the code of an installation with tabs. That saves a twentieth of its size, and each line keeps its number.

import { transform } from 'esbuild'

/** The indentation of a line, with its first word or sign. A sign that esbuild may escape differently never matches. */
const LINE_START = /^ +(?:\w+|[!-[\]-~])/gm
/** The bundler names the source of each part, but an installation has no such file. */
const SOURCE_NOTE = /^\/\/ packages\/\S+\.js$/gm
const PROGRAM =
  /\/dist\/(program\/|bundle-(task|proxy)-thread\.js$)|^(gateway|hub|registry|server|supervisor)\/dist\/bundle/

export async function withTabs(code) {
  // Without white space, only the lines inside template literals are still indented. Their spaces are text.
  const compact = await transform(code, { minifyWhitespace: true })
  const inTexts = new Set(compact.code.match(LINE_START))
  return code
    .replace(SOURCE_NOTE, '')
    .replace(LINE_START, start => (inTexts.has(start) ? start : start.replaceAll('  ', '\t')))
}

/** Removes the white space of Conclave's programs and servers, which users never step into. Stack traces keep their names. */
export async function compactPrograms(files) {
  for (const [path, code] of files) {
    if (!PROGRAM.test(path)) continue
    files.set(path, (await transform(code, { minifyWhitespace: true, lineLimit: 200 })).code)
  }
}
