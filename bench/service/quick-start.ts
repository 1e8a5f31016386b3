import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { transformSync } from 'esbuild'
import type { Build } from '../cluster/builds.ts'
import { cpuSecondsOfTree } from '../cpu-time.ts'
import { runWrk } from '../programs/loads.ts'
import { inCache } from '../queues/harness/install.ts'
import type { CallTurn } from './caller.ts'
import { PEERS } from './protocol.ts'

const REPLICAS = 3
const SEARCH = '/search/tea'

export interface QuickStart extends AsyncDisposable {
  /** The CPU time is that of the agent, its server and the replicas. */
  run(seconds: number): Promise<CallTurn>
}

/** Runs the quick start's program of this build under its agent, behind the stable port. */
export async function startQuickStart(build: Build, node: string): Promise<QuickStart> {
  const [folder, port] = [temporaryFolder(), await freePort()]
  const pathOf = (...names: string[]): string => join(folder.path, ...names)
  mkdirSync(pathOf('node_modules'))
  symlinkSync(join(build, 'packages/conclave'), pathOf('node_modules/conclave'))
  for (const name of ['fastify', 'zod'])
    symlinkSync(inCache(PEERS, 'node_modules', name), pathOf('node_modules', name))
  const source = readFileSync(join(build, 'examples/shop/app.ts'), 'utf8')
  writeFileSync(pathOf('app.mjs'), transformSync(source, { loader: 'ts' }).code)
  writeFileSync(pathOf('post.lua'), 'wrk.method = "POST"\n')
  const up = [node, join(build, 'packages/conclave/bin/conclave.js'), 'up', '-n', String(REPLICAS)]
  const options = ['--data-dir', pathOf('data'), '--listen', String(port), '--', node, 'app.mjs']
  // The program prints a line for each search.
  const agent = new TestProcess('sh', ['-c', 'exec "$@" > /dev/null', 'sh', ...up, ...options], {
    cwd: folder.path,
    env: { XDG_DATA_HOME: pathOf('home') },
  })
  const isServing = async (): Promise<boolean> => {
    if (!agent.isRunning) throw new Error(`the agent has exited: ${agent.stderr}`)
    const response = await fetch(`http://127.0.0.1:${port}${SEARCH}`, { method: 'POST' })
    return (await response.text()).includes('green tea')
  }
  await eventually(isServing, { what: 'the first search', timeoutMs: 60_000, everyMs: 200 })
  return {
    async run(seconds) {
      const before = cpuSecondsOfTree([agent.pid])
      const { requests, perSecond } = await runWrk(port, SEARCH, seconds, ['--script', pathOf('post.lua')])
      return {
        calls: requests,
        perSecond,
        cpuMicroseconds: (1e6 * (cpuSecondsOfTree([agent.pid]) - before)) / requests,
      }
    },
    async [Symbol.asyncDispose]() {
      await agent.terminate(60_000)
      await folder.remove()
    },
  }
}
