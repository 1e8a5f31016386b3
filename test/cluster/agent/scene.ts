import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isStillRunning } from '@conclave/core'
import { EmbeddedServerProcess, eventually, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster, startAgent, type Agent } from 'conclave'
import type { AgentEvents, CommandAgentOptions } from 'conclave/cluster'
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest'

const inRepository = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url))
export const CONCLAVE = inRepository('packages/conclave/bin/conclave.js')

/** A CommonJS web server that knows nothing of Conclave. */
export const web = (answer: string): string =>
  `require('http').createServer((_, response) => response.end(${answer})).listen(process.env.PORT, '127.0.0.1');`
export const HANG = 'setInterval(() => {}, 1000);'

export const ask = async (port: unknown, path = ''): Promise<string> =>
  (await fetch(`http://127.0.0.1:${String(port)}/${path}`)).text()
export const isRunning = (pid: number | undefined): boolean => isStillRunning({ pid: pid! })

export function nextExit(agent: Agent): Promise<AgentEvents['exited']> {
  return new Promise(resolve => agent.on('exited', resolve))
}

/** Starts a server for the file. Returns a function that gives a test its own cluster and folder. */
export function useScenes() {
  let server: EmbeddedServerProcess
  let count = 0
  beforeAll(
    async () =>
      void (server = await EmbeddedServerProcess.start({ settings: { minSessionTimeout: '2000' } })),
  )
  afterAll(() => server.close())
  return (files: Record<string, string> = {}) => openScene(server.connectString, `shop${++count}`, files)
}

async function openScene(connect: string, name: string, files: Record<string, string>) {
  const folder = temporaryFolder()
  const cluster = await connectCluster({ connect, cluster: name })
  onTestFinished(async () => void (await Promise.all([cluster.close(), folder.remove()])))
  const path = (file: string): string => join(folder.path, file)
  const write = (file: string, text: string): void => {
    mkdirSync(dirname(path(file)), { recursive: true })
    writeFileSync(path(file), text)
  }
  for (const [file, text] of Object.entries(files)) write(file, text)
  symlinkSync(inRepository('node_modules'), path('node_modules'))
  const copies = async () => (await cluster.status()).agents.flatMap(agent => agent.copies ?? [])
  return {
    connect,
    name,
    cluster,
    path,
    write,
    copies,
    lines: (file: string): string[] =>
      existsSync(path(file)) ? readFileSync(path(file), 'utf8').split('\n').slice(0, -1) : [],
    /** Waits until there are exactly this many copies, all up, and none of them among the `old`. */
    untilUp: (wanted: number, old: readonly { readonly pid?: number | undefined }[] = []) =>
      eventually(async () => {
        const found = await copies()
        expect(found.map(({ state, pid }) => (old.some(each => each.pid === pid) ? 'old' : state))).toEqual(
          Array(wanted).fill('up'),
        )
        return found
      }),
    async agent(command: readonly string[], options: Partial<CommandAgentOptions> = {}): Promise<Agent> {
      const agent = await startAgent({ connect, cluster: name, nodes: 1, command, ...options })
      onTestFinished(() => agent.close())
      return agent
    },
    conclave(words: string | readonly string[], { cwd = '', program = CONCLAVE } = {}): TestProcess {
      const [command, ...args] = typeof words === 'string' ? words.split(' ') : words
      const started = new TestProcess(
        process.execPath,
        ['--', program, command!, '--connect', connect, '--cluster', name, ...args],
        {
          // systemd starts a unit in the root folder if its link dangles.
          cwd: existsSync(path(cwd)) ? path(cwd) : '/',
          env: { PWD: path(cwd), TMPDIR: folder.path, npm_config_update_notifier: 'false' },
        },
      )
      onTestFinished(async () => void (await started.terminate()))
      return started
    },
  }
}
