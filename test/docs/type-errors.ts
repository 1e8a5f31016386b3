import { spawnSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect } from 'vitest'
import { findFiles } from '../architecture/repository.ts'
import { examplesInComments } from './comment-examples.ts'
import { examplesIn, root, type Example } from './examples.ts'

/** Compiles examples in `folder`, which decides what `conclave` resolves to. The default is those of all documents and doc comments. Returns the errors. */
export function typeErrorsOfExamples(
  folder: string,
  examples: readonly Example[] = [...findFiles('.', '.md').flatMap(examplesIn), ...examplesInComments()],
): readonly string[] {
  expect(examples.length).toBeGreaterThan(0)
  rmSync(folder, { recursive: true, force: true })
  const sources = new Map<string, readonly Example[]>()
  for (const example of examples)
    sources.set(fileOf(example), [...(sources.get(fileOf(example)) ?? []), example])
  for (const [file, parts] of sources) {
    mkdirSync(dirname(join(folder, file)), { recursive: true })
    // Makes the file a module even if it imports nothing.
    writeFileSync(join(folder, file), `${parts.map(({ code }) => code).join('')}\nexport {}\n`)
  }
  // Without a manifest of its own, a folder in the checkout would belong to the package at the root.
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
  const typeRoots = [join(root, 'node_modules/@types')]
  writeFileSync(
    join(folder, 'tsconfig.json'),
    JSON.stringify({
      extends: join(root, 'tsconfig.base.json'),
      compilerOptions: { composite: false, noEmit: true, declaration: false, sourceMap: false, typeRoots },
      include: ['**/*.ts'],
    }),
  )
  const tsc = join(root, 'node_modules', 'typescript', 'bin', 'tsc')
  const { stdout } = spawnSync(process.execPath, [tsc, '-p', '.', '--pretty', 'false'], {
    cwd: folder,
    encoding: 'utf8',
  })
  return stdout
    .split('\n')
    .filter(line => line !== '')
    .map(line => inDocument(line, sources))
}

/** Each document has its own folder, in which its examples can import each other. */
function fileOf({ document, line, file = `line-${line}.ts` }: Example): string {
  return `${document.replace(/\.md$/, '').replaceAll(/[/:]/g, '.')}/${file}`
}

/** Converts `README/line-3.ts(2,1): error` to `README.md:4: error`. */
function inDocument(message: string, sources: ReadonlyMap<string, readonly Example[]>): string {
  return message.replace(/^(.+?)\((\d+),\d+\)/, (whole, file: string, line: string) => {
    const places = sources.get(file)?.flatMap(({ document, line: first, code }) =>
      code
        .split('\n')
        .slice(0, -1)
        .map((_, i) => `${document}:${first + i}`),
    )
    return places?.[Number(line) - 1] ?? whole
  })
}
