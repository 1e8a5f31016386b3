import { exportsOf } from '../architecture/declarations.ts'
import { ENTRY_POINTS } from '../architecture/entry-points.ts'
import { packages } from '../architecture/repository.ts'
import type { Example } from './examples.ts'

const STEP_FUNCTIONS = ['step', 'spawn', 'map', 'sleep', 'waitFor', 'restart']

/** What the examples of doc comments take for granted. */
const SURROUNDINGS = `
import type { Queue, TaskContext, ZooKeeper } from 'conclave'
declare global {
  const zk: ZooKeeper
  const cluster: import('conclave/cluster').ClusterClient
  const server: import('node:http').Server
  const queue: Queue
  const { ${STEP_FUNCTIONS.join(', ')} }: TaskContext
  const open: typeof import('node:fs/promises').open
  const addresses: string[], photos: string[], url: string, payment: object, response: Response
  const request: { user: { email: string } }
  const mailer: { send(mail: string): Promise<void> }
  const tracer: { trace<T>(name: string, run: () => T): T }
  function resize(photo: string): Promise<string>
  function isReady(url: string): Promise<boolean>
  function deploy(signal: AbortSignal): Promise<void>
  function renderReport(signal: AbortSignal): Promise<void>
  function runBilling(signal: AbortSignal): Promise<void>
}
`

/** Returns each `@example` of the sources as a program, and a file that declares their surroundings. */
export function examplesInComments(): readonly Example[] {
  // Later entries win, so the main entry point comes last.
  const entries = new Map<string, string>(
    ENTRY_POINTS.toReversed().flatMap(({ specifier, declarations }) =>
      exportsOf(declarations).map(({ name }) => [name, specifier] as const),
    ),
  )
  const blank = { file: undefined, prints: [], isEndless: false }
  const examples = packages
    .flatMap(({ sources }) => sources)
    .flatMap(({ path, text }) =>
      [...text.matchAll(/@example\s([\s\S]*?)\n *\*(?:\/| @)/g)].map(({ 1: comment = '', index }) => {
        const body = comment.replaceAll(/^ *\* ?/gm, '')
        const words = new Set<string>(body.match(/(?<![.\w'])\w+(?=[(<.])/g))
        const imports = [...words]
          .filter(word => entries.has(word) && !STEP_FUNCTIONS.includes(word))
          .map(word => `import { ${word} } from '${entries.get(word)}';`)
        // The first line of the program is that of the tag, so an error names the line in the source.
        const line = text.slice(0, index).split('\n').length
        const code = `${imports.join(' ')} export async function example() {\n${body}\nreturn undefined }\n`
        return { ...blank, document: path, line, code }
      }),
    )
  return [...examples, { ...blank, document: 'surroundings', line: 1, code: SURROUNDINGS }]
}
