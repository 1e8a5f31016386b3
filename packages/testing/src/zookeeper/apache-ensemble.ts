import { UsageError } from '@conclave/core'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { FaultProxy } from '../fault-proxy.ts'
import { ApacheZooKeeper, type ApacheZooKeeperOptions } from './apache-zookeeper.ts'
import { fourLetterWord } from './four-letter-word.ts'
import { freePort } from './free-port.ts'

export interface ApacheEnsembleOptions extends Pick<
  ApacheZooKeeperOptions,
  'tickTimeMs' | 'settings' | 'javaOptions'
> {
  /** Number of servers. Default: 3. */
  readonly size?: number
  /** Whether followers connect to their leader through proxies. See `link`. Default: `false`. */
  readonly proxied?: boolean
}

interface Member {
  readonly clientPort: number
  readonly quorumPort: number
  readonly electionPort: number
}

/** An ensemble of real Apache ZooKeeper servers on the loopback address. Each has its own process. */
export class ApacheEnsemble implements AsyncDisposable {
  /**
   * The servers, in the order of `myid`, which begins with 1. Tests can kill, stop and restart each of them.
   */
  readonly servers: readonly ApacheZooKeeper[]
  /** By the `myid` of the follower and the leader, for example `1 2`. */
  readonly #links: ReadonlyMap<string, FaultProxy>

  private constructor(servers: readonly ApacheZooKeeper[], links: ReadonlyMap<string, FaultProxy>) {
    this.servers = servers
    this.#links = links
  }

  /** Resolves when all servers serve requests. */
  static async start(options: ApacheEnsembleOptions = {}): Promise<ApacheEnsemble> {
    const { size = 3, proxied = false, ...rest } = options
    const members: Member[] = []
    for (let id = 1; id <= size; id++) {
      members.push({
        clientPort: await freePort(),
        quorumPort: await freePort(),
        electionPort: await freePort(),
      })
    }
    const links = new Map<string, FaultProxy>()
    const servers: ApacheZooKeeper[] = []
    for (const [i, { clientPort: port }] of members.entries()) {
      const lines: Record<string, string> = {}
      for (const [j, { clientPort, quorumPort, electionPort }] of members.entries()) {
        let reachedAt = quorumPort
        if (proxied && i !== j) {
          const link = await FaultProxy.start({ host: '127.0.0.1', port: quorumPort })
          links.set(`${i + 1} ${j + 1}`, link)
          reachedAt = link.endpoint.port
        }
        // Contains the client's address, which a reconfiguration needs.
        lines[`server.${j + 1}`] = `127.0.0.1:${reachedAt}:${electionPort};127.0.0.1:${clientPort}`
      }
      const settings = {
        initLimit: 10,
        syncLimit: 5,
        'leader.closeSocketAsync': 'true',
        'learner.closeSocketAsync': 'true',
        ...rest.settings,
        ...lines,
      }
      const server = await ApacheZooKeeper.prepare({ ...rest, port, settings })
      await mkdir(server.dataDir, { recursive: true })
      await writeFile(join(server.dataDir, 'myid'), `${i + 1}\n`)
      servers.push(server)
    }
    const ensemble = new ApacheEnsemble(servers, links)
    try {
      await Promise.all(servers.map(server => server.restart()))
    } catch (error) {
      await ensemble.close()
      throw error
    }
    return ensemble
  }

  /**
   * Returns the proxy between a follower and its leader in a `proxied` ensemble. A disconnected follower
   * keeps serving reads until its `syncLimit`.
   */
  link(follower: ApacheZooKeeper, leader: ApacheZooKeeper): FaultProxy {
    const idOf = (server: ApacheZooKeeper): number => this.servers.indexOf(server) + 1
    const link = this.#links.get(`${idOf(follower)} ${idOf(leader)}`)
    if (link === undefined) throw new UsageError('these two have no link, or the ensemble is not proxied')
    return link
  }

  /** The addresses of all servers in the form that clients accept. */
  get connectString(): string {
    return this.servers.map(server => server.connectString).join(',')
  }

  /** The current leader of the quorum, if there is one. */
  async quorumLeader(): Promise<ApacheZooKeeper | undefined> {
    for (const server of this.servers) {
      const answer = await fourLetterWord(server.endpoint, 'srvr', 1_000).catch(() => '')
      if (answer.includes('Mode: leader')) return server
    }
    return undefined
  }

  /** Kills all servers and removes their folders. */
  async close(): Promise<void> {
    await Promise.all(this.servers.map(server => server.close()))
    await Promise.all([...this.#links.values()].map(link => link.close()))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
