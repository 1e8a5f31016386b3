import type { TestProcess } from '@conclave/testing'
import { runConclave, startConclave } from '../../support/conclave.ts'

export function disposable(child: TestProcess) {
  return Object.assign(child, { [Symbol.asyncDispose]: async () => void (await child.terminate()) })
}

export function start(args: string[], env = {}, cwd?: string) {
  return disposable(startConclave(args, { env, cwd }))
}

export async function conclave(args: string[], env = {}, cwd?: string) {
  const { code, stdout, stderr } = await runConclave(args, { env, cwd })
  return { code, stdout: stdout.trim(), stderr, output: stdout + stderr }
}
