// The program that evaluates an ecosystem file. In a process of its own, the file and its imports are read afresh each time, and
// can neither block nor end the agent. It imports nothing else, so that it starts fast.

import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'
import { runInThisContext } from 'node:vm'

/** `text` is JSON with the liberties of JavaScript, such as comments. Without it, the file is a module. */
export interface Evaluation {
  readonly path: string
  readonly text?: string | undefined
}

/** `variables` is the environment afterwards, because many files load dotenv. */
export type Evaluated =
  | { readonly value: unknown; readonly variables: Readonly<Record<string, string | undefined>> }
  | { readonly failure: string; readonly stack?: string | undefined }

async function evaluate({ path, text }: Evaluation): Promise<unknown> {
  if (text !== undefined) return runInThisContext(`(${text}\n)`, { filename: path })
  // Only `require` shows the line of a syntax error.
  if (path.endsWith('.cjs')) return createRequire(path)(path)
  const module = (await import(pathToFileURL(path).href)) as { readonly default?: unknown }
  return module.default ?? { ...module }
}

function describe(error: unknown): Evaluated {
  return error instanceof Error ? { failure: error.message, stack: error.stack } : { failure: String(error) }
}

function answer(result: Evaluated): void {
  const keepNumbers = (_key: string, value: unknown): unknown =>
    typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value))
      ? String(value)
      : value
  // The file may have left a timer or a connection behind.
  process.send!(JSON.stringify(result, keepNumbers), () => process.exit())
}

process.once('message', (request: Evaluation) => {
  evaluate(request)
    .then(value => answer({ value, variables: process.env }))
    .catch((error: unknown) => answer(describe(error)))
})
