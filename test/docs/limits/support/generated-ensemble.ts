import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { askServer } from '@conclave/client'
import { nodePlatform } from '@conclave/core'
import { eventually, findZooKeeper, freePort, TemporaryFolder, TestProcess } from '@conclave/testing'

export const PROGRAM = fileURLToPath(
  new URL('../../../../packages/conclave/bin/conclave.js', import.meta.url),
)
const HOSTS = ['zk1', 'zk2', 'zk3']

/** The three servers of `conclave ensemble init`, on the loopback address. Only their addresses and folders differ. */
export class GeneratedEnsemble implements AsyncDisposable {
  readonly #folder = new TemporaryFolder()
  readonly #ports: number[] = []
  readonly #servers: TestProcess[] = []

  static async start(): Promise<GeneratedEnsemble> {
    const ensemble = new GeneratedEnsemble()
    try {
      await ensemble.#start()
    } catch (error) {
      await ensemble[Symbol.asyncDispose]()
      throw error
    }
    return ensemble
  }

  get connect(): string {
    return this.#ports.map(port => `127.0.0.1:${port}`).join()
  }

  /** The generated options end a server that runs out of memory. */
  get isAlive(): boolean {
    return this.#servers.every(({ isRunning }) => isRunning)
  }

  /** The size of all znodes. */
  async dataBytes(): Promise<number> {
    return Number(/zk_approximate_data_size\s+(\d+)/.exec(await this.#ask(0, 'mntr'))![1])
  }

  /** The most that any garbage collection has left in the heap of any server. It includes old garbage. */
  get peakHeapMib(): number {
    const logs = HOSTS.map(host => readFileSync(join(this.#folder.path, host, 'gc.log'), 'utf8')).join('')
    return [...logs.matchAll(/->(\d+)M\(/g)].reduce((most, [, mib]) => Math.max(most, Number(mib)), 0)
  }

  /** Kills a server and starts it again. Resolves when it has loaded its data and serves. */
  async restart(index: number): Promise<void> {
    await this.#servers[index]!.kill()
    this.#servers[index] = this.#run(HOSTS[index]!)
    await this.#untilServing()
  }

  async #start(): Promise<void> {
    const out = this.#folder.path
    execFileSync(process.execPath, [PROGRAM, 'ensemble', 'init', '--hosts', HOSTS.join(), '--out', out], {
      stdio: 'ignore',
    })
    let lines = ''
    for (const id of [1, 2, 3]) {
      this.#ports.push(await freePort())
      lines += `server.${id}=127.0.0.1:${await freePort()}:${await freePort()};127.0.0.1:${this.#ports.at(-1)}\n`
    }
    for (const [index, host] of HOSTS.entries()) {
      const settings = readFileSync(join(out, host, 'zoo.cfg'), 'utf8')
        .replace(/^dataDir=.*/m, 'dataDir=./data')
        .replace('quorumListenOnAllIPs=true', 'quorumListenOnAllIPs=false')
        .replace(/^server\.1=.*/ms, lines)
      writeFileSync(join(out, host, 'zoo.cfg'), settings)
      mkdirSync(join(out, host, 'data'))
      writeFileSync(join(out, host, 'data', 'myid'), `${index + 1}\n`)
      this.#servers.push(this.#run(host))
    }
    await this.#untilServing()
  }

  #run(host: string): TestProcess {
    const cwd = join(this.#folder.path, host)
    const [, options] = /^ExecStart=.*\/java (.*) -cp /m.exec(
      readFileSync(join(cwd, 'zookeeper.service'), 'utf8'),
    )!
    const { java, classPath } = findZooKeeper()!
    const logs = ['-Xlog:gc:file=gc.log', '-Dorg.slf4j.simpleLogger.defaultLogLevel=error']
    const main = ['-cp', classPath, 'org.apache.zookeeper.server.quorum.QuorumPeerMain', './zoo.cfg']
    return new TestProcess('bash', ['run-server.sh', java, ...options!.split(' '), ...logs, ...main], { cwd })
  }

  async #untilServing(): Promise<void> {
    const isServing = async (): Promise<boolean> =>
      (await Promise.all(HOSTS.map((_, index) => this.#ask(index, 'srvr')))).every(text =>
        text.includes('Mode:'),
      )
    await eventually(isServing, { what: 'a complete ensemble', timeoutMs: 300_000, everyMs: 200 })
  }

  #ask(index: number, word: string): Promise<string> {
    return askServer(nodePlatform, { host: '127.0.0.1', port: this.#ports[index]! }, word, {
      timeoutMs: 60_000,
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#servers.map(server => server.kill()))
    await this.#folder.remove()
  }
}
