import { readdirSync, readFileSync } from 'node:fs'
import { eventually, freePort, type TestProcess } from '@conclave/testing'
import { expect, onTestFailed } from 'vitest'
import { outputOf, printed, Stage } from '../../support/stage.ts'

const GUIDE = readFileSync(new URL('../../../docs/guides/process-supervision.md', import.meta.url), 'utf8')
export const GUIDE_APP = /```js\n(\/\/ app\.js[^]*?)```/.exec(GUIDE)![1]!
export const GUIDE_COMMAND = /^conclave (up .*-- node app\.js)$/m.exec(GUIDE)![1]!

/** Knows nothing of Conclave, and answers with its folder's name. */
export const PLAIN_APP = `require('http').createServer((_, response) => response.end(require('path').basename(process.cwd()))).listen(process.env.PORT)`

export interface Program {
  readonly port: number
  /** Starts a new agent with the same flags. */
  up(env?: Record<string, string>): TestProcess
}

export class OfflineScene extends Stage {
  constructor() {
    super()
    this.write('plain.cjs', PLAIN_APP)
    onTestFailed(() => void process.stderr.write(this.logs))
  }

  get plans(): readonly string[] {
    const folder = this.path('home/conclave/.agents')
    return readdirSync(folder)
      .filter(name => name.endsWith('.plan'))
      .map(name => `${folder}/${name}`)
  }

  run(line: string): Promise<string> {
    return outputOf(this.conclave(line))
  }

  async program(name: string): Promise<Program> {
    const port = await freePort()
    return {
      port,
      up: env => this.conclave(`up --name ${name} -n 1 --listen ${port} -- node plain.cjs`, env),
    }
  }

  /** Lets a first agent save its plan, after the `command`. Unless that waits for the agent, name a `text` of the new plan. */
  async savePlan(agent: TestProcess, command?: string, text?: string): Promise<void> {
    await printed(agent, 'Look at it with')
    if (command !== undefined) await this.run(command)
    if (text !== undefined)
      await eventually(() =>
        expect(this.plans.map(path => readFileSync(path, 'utf8')).join()).toContain(text),
      )
    await agent.terminate()
  }
}

export async function serves(
  port: number,
  text: string = '',
  path: string = '',
  status: number = 200,
): Promise<void> {
  await eventually(
    async () => {
      const response = await fetch(`http://127.0.0.1:${port}/${path}`)
      return expect([response.status, await response.text()]).toEqual([status, expect.stringContaining(text)])
    },
    { everyMs: 100 },
  )
}

/** The pids of all replicas that have come up under this agent. */
export function pidsOf({ stderr }: TestProcess): number[] {
  return [...stderr.matchAll(/is up \(pid (\d+)/g)].map(([, pid]) => Number(pid))
}
