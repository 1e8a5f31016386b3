import { readFileSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { delimiter, join } from 'node:path'
import { eventually, type TestProcess } from '@conclave/testing'
import { onTestFailed } from 'vitest'
import { root } from '../../../docs/examples.ts'
import { started } from '../../support/serve.ts'

/** `scripts/foreign.mjs` builds the programs here. */
export const BUILT = join(root, '.cache/foreign')

/** With this file, Java asks no name server, and takes the loopback address for that of the machine. */
const HOSTS = join(BUILT, 'hosts')
writeFileSync(HOSTS, `127.0.0.1 localhost ${hostname()}\n`)

export type Properties = Readonly<Record<string, string | number | boolean>>

/** A process that ends with the test. A failed test prints the end of its output. */
export function program(
  command: string,
  args: readonly string[],
  env: Record<string, string> = {},
): TestProcess {
  const running = started(command, args, env)
  onTestFailed(() => void process.stderr.write(running.stdout.slice(-3_000) + running.stderr.slice(-3_000)))
  return running
}

export function java(
  project: string,
  mainClass: string,
  args: readonly string[],
  env?: Record<string, string>,
): TestProcess {
  const classPath = [join(BUILT, project), readFileSync(join(BUILT, project, 'libraries'), 'utf8')].join(
    delimiter,
  )
  const options = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx512m', `-Djdk.net.hosts.file=${HOSTS}`]
  return program('java', [...options, '-cp', classPath, mainClass, ...args], env)
}

/** Resolves when the application listens on the loopback address. */
export async function spring(
  project: string,
  mainClass: string,
  properties: Properties,
  env?: Record<string, string>,
): Promise<void> {
  const all = {
    'server.address': '127.0.0.1',
    'spring.cloud.inetutils.ignored-interfaces': '.*',
    'spring.main.banner-mode': 'off',
    'logging.level.root': 'warn',
    'logging.exception-conversion-word': '%ex{1}',
    ...properties,
  }
  const args = Object.entries(all).map(([name, value]) => `--${name}=${value}`)
  await java(project, `foreign.${mainClass}`, args, env).line(line => line === 'ready' || undefined)
}

/** Repeats assertions until they hold. The clients poll, and some wait for a session to expire. */
export async function soon(assert: () => unknown): Promise<void> {
  await eventually(async () => (await assert(), true), { everyMs: 250, timeoutMs: 120_000 })
}
