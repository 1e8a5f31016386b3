import { execFile, execFileSync } from 'node:child_process'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { THIS_BUILD, type Build } from '../cluster/builds.ts'

/** The files in `deploy` start a hub with these flags of Node.js. */
export const SHIPPED_FLAGS: readonly string[] = ['--no-memory-reducer']

export interface HubProcess extends AsyncDisposable {
  /** The URL for applications. */
  readonly connectString: string
  readonly operatorUrl: string
  readonly pid: number
  /** Kills the hub, and resolves when the next one serves. */
  restart(whileDown?: () => Promise<unknown>): Promise<void>
  backUp(): Promise<unknown>
  /** Kills the hub, deletes its data, and starts it from the last `backUp`. */
  restore(): Promise<void>
}

/** Runs `conclave hub` with its defaults. */
export async function startHubProcess(
  execArgv: readonly string[] = [],
  build: Build = THIS_BUILD,
): Promise<HubProcess> {
  const bin = join(build, 'packages/conclave/bin/conclave.js')
  const [folder, port] = [temporaryFolder(), await freePort()]
  const made = execFileSync(process.execPath, [bin, 'hub', 'init', '--address', `127.0.0.1:${port}`], {
    encoding: 'utf8',
  })
  const env = Object.fromEntries(
    [...made.matchAll(/^(\w+)=(.*)/gm)].map(([, name, value]) => [name!, value!]),
  )
  const [data, backup] = [join(folder.path, 'data'), join(folder.path, 'hub.backup')]
  const start = async (...flags: string[]): Promise<TestProcess> => {
    const args = ['hub', '--data', data, '--port', String(port), '--dashboard-port', '0', ...flags]
    const hub = new TestProcess(process.execPath, [...SHIPPED_FLAGS, ...execArgv, bin, ...args], { env })
    await eventually(() => hub.stderr.includes('The hub serves') || !hub.isRunning, {
      what: 'the start of the hub',
    })
    if (!hub.isRunning) throw new Error(`the hub has exited: ${hub.stderr}`)
    return hub
  }
  let hub = await start()
  return {
    connectString: env['CONCLAVE_CONNECT']!,
    operatorUrl: env['CONCLAVE_OPERATOR']!,
    get pid() {
      return hub.pid
    },
    async restart(whileDown) {
      await hub.kill()
      await whileDown?.()
      hub = await start()
    },
    backUp: () =>
      promisify(execFile)(process.execPath, [bin, 'backup', backup, '--connect', env['CONCLAVE_OPERATOR']!]),
    async restore() {
      await hub.kill()
      await rm(data, { recursive: true })
      hub = await start('--restore', backup)
    },
    async [Symbol.asyncDispose]() {
      await hub.terminate()
      await folder.remove()
    },
  }
}
