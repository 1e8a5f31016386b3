import { fileURLToPath } from 'node:url'
import { TestProcess } from '@conclave/testing'

export const BIN = fileURLToPath(new URL('../../../packages/conclave/bin/conclave.js', import.meta.url))

export function disposable(child: TestProcess) {
  return Object.assign(child, { [Symbol.asyncDispose]: async () => void (await child.terminate()) })
}

export function start(args: string[], env = {}, cwd?: string) {
  return disposable(new TestProcess(process.execPath, [BIN, ...args], { env, cwd }))
}

export async function conclave(args: string[], env = {}, cwd?: string) {
  const child = start(args, env, cwd)
  const { code } = await child.ended
  return { code, stdout: child.stdout.trim(), stderr: child.stderr, output: child.stdout + child.stderr }
}
