import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

export const root = fileURLToPath(new URL('../..', import.meta.url))

/**
 * A block of TypeScript in a document. It is a program of its own, and these comments describe what it does:
 *
 * - `// prints: text` stands for one line of output. `…` in it stands for any text.
 * - `// tasks.ts` as the first line makes it a file that the other blocks can import. `// tasks.ts, continued` appends to that file.
 * - `// Goes on until it is stopped.` marks a program that does not end.
 *
 * An address of a server (`127.0.0.1:2181`, or several) stands for an empty tree on the server of the test. So does a connection
 * without an address.
 */
export interface Example {
  readonly document: string
  /** The line of its first line of code, counted from 1. */
  readonly line: number
  readonly code: string
  /** The name of its file, if it has one. */
  readonly file: string | undefined
  readonly prints: readonly string[]
  readonly isEndless: boolean
}

/** `document` is a path from the root of the repository, or `COMMIT:PATH` for the document of a release. */
export function readDocument(document: string): string {
  return document === pathOf(document)
    ? readFileSync(`${root}${document}`, 'utf8')
    : execFileSync('git', ['show', document], { cwd: root, encoding: 'utf8' })
}

/** The path of a document, without a commit. */
export function pathOf(document: string): string {
  return document.slice(document.indexOf(':') + 1)
}

/** Returns all examples of a document. See `readDocument`. */
export function examplesIn(document: string): readonly Example[] {
  const text = readDocument(document)
  return [...text.matchAll(/^```ts\n([\s\S]*?)^```/gm)].map(({ 1: code = '', index }) => ({
    document,
    line: text.slice(0, index).split('\n').length + 1,
    code,
    file: /^\/\/ ([\w.-]+\.ts)(?:, continued)?\n/.exec(code)?.[1],
    prints: [...code.matchAll(/\/\/ prints: (.*)$/gm)].map(match => match[1]!),
    isEndless: code.includes('// Goes on until it is stopped.'),
  }))
}

/** Returns the text of each file that the examples of one document name. */
export function filesOf(examples: readonly Example[]): ReadonlyMap<string, string> {
  const files = new Map<string, string>()
  for (const { file, code } of examples)
    if (file !== undefined) files.set(file, (files.get(file) ?? '') + code)
  return files
}

const ADDRESSES = /[\w.-]+:2181(?:,[\w.-]+:2181)*/g
const WITHOUT_ADDRESS =
  /(connectCluster(?:<.*>)?)\((?:\{ ((?:(?:defaults|lead|closeOnSignal): [\w.']+(?:, )?)+) \})?\)/g

/** Replaces each address in the code. Also returns the chroots that the code expects. */
export function atServer(code: string, connectString: string): { code: string; chroots: readonly string[] } {
  const chroots = [...code.matchAll(/'[\w.-]+:2181(?:,[\w.-]+:2181)*(\/[\w/]+)'/g)].map(match => match[1]!)
  const addressed = code.replaceAll(WITHOUT_ADDRESS, "$1({ connect: 'localhost:2181', $2 })")
  return { code: addressed.replaceAll(ADDRESSES, connectString), chroots }
}

/** Whether a line of output matches its comment. */
export function matches(announced: string, line: string): boolean {
  let at = 0
  const parts = announced.split('…')
  return parts.every((part, index) => {
    const found = index === parts.length - 1 && index > 0 ? line.length - part.length : line.indexOf(part, at)
    if (found < at || !line.startsWith(part, found) || (index === 0 && found !== 0)) return false
    at = found + part.length
    return index < parts.length - 1 || at === line.length
  })
}

/** Replaces each line that matches the document by the text of the document. */
export function announcedOr(announced: readonly string[], lines: readonly string[]): readonly string[] {
  return lines.map((line, i) => {
    const expected = announced[i]
    return expected !== undefined && matches(expected, line) ? expected : line
  })
}
