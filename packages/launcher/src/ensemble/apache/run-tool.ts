import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { ConclaveError } from '@conclave/core'

export function isOnPath(name: string, { PATH = '' }: NodeJS.ProcessEnv = process.env): boolean {
  return PATH.split(delimiter).some(folder => existsSync(join(folder, name)))
}

export function installationError(reason: string): ConclaveError {
  return new ConclaveError(`cannot install Apache ZooKeeper: ${reason}`, { code: 'NO_ZOOKEEPER' })
}

/** Runs a program in a folder, and resolves to its output. If it fails, the error has the first line of that output. */
export async function runTool(
  name: 'mvn' | 'tar',
  args: readonly string[],
  { cwd, signal }: { cwd: string; signal: AbortSignal },
): Promise<string> {
  // On Windows, Maven is a batch file.
  const shell = process.platform === 'win32'
  const tool = spawn(name, args, { cwd, signal, shell, stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  for (const stream of [tool.stdout, tool.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => (output += text))
  }
  await once(tool, 'close').catch((error: Error) => (output = error.message))
  signal.throwIfAborted()
  if (tool.exitCode === 0) return output
  const lines = stripVTControlCharacters(output).trim().split('\n')
  throw new Error(`${name} has failed: ${lines.find(line => line.startsWith('[ERROR]')) ?? lines[0]}`)
}
