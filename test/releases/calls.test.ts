// @module-tag previous-release

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { expect, test } from 'vitest'
import { builtRelease, PREVIOUS_RELEASE } from '../../scripts/releases.mjs'
import { conclave, disposable } from '../hub/support/command.ts'
import { TODAY } from '../support/stage.ts'

const WORKER = fileURLToPath(new URL('./call-worker.mjs', import.meta.url))
const CALLERS = 32

test.for(['nothing', 'the hub', 'the worker', 'the caller'])(
  'concurrent calls with attempts: 1 run at most once through a killed hub, if %s runs the previous release',
  async old => {
    const release = await builtRelease(PREVIOUS_RELEASE)
    const checkoutOf = (role: string) => (role === old ? release : TODAY)
    await using folder = temporaryFolder()
    const [port, runs] = [String(await freePort()), join(folder.path, 'runs')]
    const { stdout } = await conclave(['hub', 'init', '--address', `127.0.0.1:${port}`])
    const { CONCLAVE_CONNECT: url, ...secrets } = Object.fromEntries(
      [...stdout.matchAll(/^(\w+)=(.*)/gm)].map(match => match.slice(1)),
    )
    const node = (args: string[], env: Record<string, string>) =>
      disposable(new TestProcess(process.execPath, args, { env }))
    const bin = join(checkoutOf('the hub'), 'packages/conclave/bin/conclave.js')
    const flags = ['--data', join(folder.path, 'hub'), '--port', port, '--dashboard-port', '0']
    const startHub = () => node([bin, 'hub', ...flags], secrets)
    await using hub = startHub()
    await using _worker = node([WORKER, checkoutOf('the worker'), runs], { CONCLAVE_CONNECT: url })
    const library = pathToFileURL(join(checkoutOf('the caller'), 'packages/conclave/dist/index.js'))
    await using cluster = await (await import(library.href)).connectCluster({ connect: url })
    await (await cluster.queue('q').add('double', 0)).result()

    const [answered, errors] = [new Map<number, number>(), [] as string[]]
    let [next, last] = [1, Infinity]
    const callers = Array.from({ length: CALLERS }, async () => {
      while (next <= last) {
        const number = next++
        await cluster.call('double', number, { attempts: 1 }).then(
          result => answered.set(number, result),
          ({ code }) => errors.push(code),
        )
      }
    })
    await eventually(() => answered.size > 500)
    await hub.kill()
    last = next + 1_000
    await using _restarted = startHub()
    await Promise.all(callers)

    const ran = readFileSync(runs, 'utf8').trim().split('\n')
    expect(new Set(ran).size).toBe(ran.length)
    expect([...answered].filter(([number, result]) => result !== 2 * number)).toEqual([])
    expect(errors.filter(code => code !== 'CALL_LOST')).toEqual([])
    expect(errors.length).toBeLessThanOrEqual(CALLERS)
  },
)
