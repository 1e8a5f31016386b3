import { readDocument } from './examples.ts'

/**
 * A block of a document with the language `console`: commands with their output. A line that begins with `$ ` is a command,
 * and `> ` continues it. The other lines are the output, in which `…` stands for any text.
 */
export interface CommandExample {
  readonly document: string
  readonly line: number
  readonly steps: readonly CommandStep[]
}

export interface CommandStep {
  readonly command: string
  readonly output: readonly string[]
}

/** Returns all such blocks of a document. See `readDocument`. */
export function commandsIn(document: string): readonly CommandExample[] {
  const text = readDocument(document)
  return [...text.matchAll(/^```console\n([\s\S]*?)^```/gm)].map(({ 1: block = '', index }) => ({
    document,
    line: text.slice(0, index).split('\n').length + 1,
    steps: parseSteps(block),
  }))
}

export function parseSteps(block: string): readonly CommandStep[] {
  const steps: { command: string; output: string[] }[] = []
  for (const line of block.split('\n').slice(0, -1)) {
    if (line.startsWith('$ ')) steps.push({ command: line.slice(2), output: [] })
    else if (line.startsWith('> ') && steps.at(-1)?.output.length === 0) {
      steps.at(-1)!.command += `\n${line.slice(2)}`
    } else steps.at(-1)?.output.push(line)
  }
  return steps
}
