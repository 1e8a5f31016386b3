import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { readText, root } from '../../architecture/repository.ts'

/** Returns the only block of code in a guide that contains `text`, and lacks `without`. */
export function blockOf(guide: string, text: string, without?: string): string {
  const blocks = [...readText(`docs/guides/${guide}.md`).matchAll(/^```\w*\n(.*?)^```$/gms)]
  const found = blocks
    .map(([, code]) => code!)
    .filter(code => code.includes(text) && (without === undefined || !code.includes(without)))
  if (found.length !== 1) throw new Error(`${guide}.md has ${found.length} blocks with '${text}'`)
  return found[0]!
}

/** Resolves to the standard output. If a command fails, the error has its standard error. */
export async function shell(script: string, { cwd = root, env = {}, input = '' } = {}): Promise<string> {
  const running = promisify(execFile)('sh', ['-ec', script], {
    cwd,
    env: { ...process.env, ...env },
    maxBuffer: 64 << 20,
  })
  // A command that reads nothing may have ended already.
  running.child.stdin!.on('error', () => {}).end(input)
  return (await running).stdout
}
