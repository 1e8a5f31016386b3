// Conclave with copies of an application that call `queue.work`. All of them work, and one leads unless a hub does.

import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isHubUrl } from '@conclave/client'
import { ApacheEnsemble, EmbeddedServerProcess, findZooKeeper, TestProcess } from '@conclave/testing'
import { findBuild, THIS_BUILD, type Build } from '../../cluster/builds.ts'
import { JAVA_OPTIONS } from '../../server/contenders.ts'
import { WORKERS, type Deployment, type System } from '../harness/system.ts'
import { SHIPPED_FLAGS, startHubProcess } from '../../support/hub-process.ts'
import { ThreeHubs } from '../../support/three-hubs.ts'
import { clientOf } from './conclave.ts'

type Servers = AsyncDisposable & { readonly connectString: string }

interface Usage {
  readonly workers: number
  /** Whether `Client.run` uses `cluster.call`. */
  readonly isCalled: boolean
}

const QUEUED: Usage = { workers: WORKERS, isCalled: false }

export const handlers: System = handlersOnServer()

export function handlersOnServer(usage: Usage = QUEUED): System {
  return {
    name: nameOf(undefined, 'handlers', usage),
    kind: 'reference',
    install() {},
    async start(execArgv) {
      const server = await EmbeddedServerProcess.start()
      return deploy(server, [server.pid], execArgv, THIS_BUILD, usage)
    },
  }
}

export const handlersOnThreeHubs: System = threeHubsOf()

/** `source` is the version of a release, or the folder of a built checkout. Default: this build. */
export function threeHubsOf(source?: string, usage: Usage = QUEUED): System {
  return {
    name: nameOf(source, 'three hubs', usage),
    kind: 'reference',
    install: needZooKeeper,
    async start(execArgv) {
      const build = source === undefined ? THIS_BUILD : await findBuild(source)
      const hubs = new ThreeHubs()
      hubs.program = join(build, 'packages/conclave/bin/conclave.js')
      hubs.execArgv = [...SHIPPED_FLAGS, ...execArgv]
      await hubs.serve()
      const stop = async (): Promise<void> => {
        // A killed process writes no profile.
        if (execArgv.includes('--cpu-prof'))
          await Promise.all(hubs.processes.map(hub => hub.terminate(60_000)))
        await hubs[Symbol.asyncDispose]()
      }
      const pids = hubs.processes.map(({ pid }) => pid)
      return deploy({ connectString: hubs.url, [Symbol.asyncDispose]: stop }, pids, execArgv, build, usage)
    },
  }
}

export const handlersOnHub: System = hubOf()

/** Like `threeHubsOf`. */
export function hubOf(source?: string, usage: Usage = QUEUED): System {
  return {
    name: nameOf(source, 'hub', usage),
    kind: 'reference',
    install() {},
    async start(execArgv) {
      const build = source === undefined ? THIS_BUILD : await findBuild(source)
      const hub = await startHubProcess(execArgv, build)
      return deploy(hub, [hub.pid], execArgv, build, usage)
    },
  }
}

export const handlersOnEnsemble: System = {
  name: 'Conclave, three Apache servers',
  kind: 'reference',
  install: needZooKeeper,
  async start(execArgv) {
    const ensemble = await ApacheEnsemble.start({ javaOptions: JAVA_OPTIONS })
    return deploy(
      ensemble,
      ensemble.servers.map(({ pid }) => pid),
      execArgv,
    )
  },
}

function nameOf(source: string | undefined, setup: string, { isCalled }: Usage): string {
  return `Conclave${source === undefined ? '' : ` ${source}`}, ${setup}${isCalled ? ', calls' : ''}`
}

function needZooKeeper(): void {
  if (findZooKeeper() === undefined) throw new Error('Apache ZooKeeper is not installed')
}

async function deploy(
  servers: Servers,
  pids: readonly number[],
  execArgv: readonly string[],
  build: Build = THIS_BUILD,
  usage: Usage = QUEUED,
): Promise<Deployment> {
  const client = clientOf(build)
  if (usage.isCalled) client.searchParams.set('called', '')
  const program = fileURLToPath(new URL('./peer-worker.js', import.meta.url))
  const copies: TestProcess[] = []
  // One after the other, so that the first copy leads.
  for (let i = 0; i < usage.workers; i++) {
    copies.push(new TestProcess(process.execPath, [...execArgv, program, client.href, servers.connectString]))
    await copies[i]!.line(line => line === 'ready' || undefined)
  }
  const workers = copies.map(({ pid }) => pid)
  const leader = workers.splice(0, isHubUrl(servers.connectString) ? 0 : 1)
  return {
    client,
    address: servers.connectString,
    pids: () => Promise.resolve({ server: pids, leader, workers }),
    async [Symbol.asyncDispose]() {
      await Promise.all(copies.map(copy => copy.terminate()))
      await servers[Symbol.asyncDispose]()
    },
  }
}
