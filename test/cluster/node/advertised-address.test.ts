import { join } from 'node:path'
import { eventually, temporaryFolder, type TestProcess } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { addressOf, Hosts } from '../support/hosts.ts'

/** Prints the address of a node. Its host resolves `own-name` as Debian resolves the host's name. */
const NODE = `
import { joinCluster } from ${JSON.stringify(import.meta.resolve('@conclave/cluster'))}
import { nodeNetwork } from ${JSON.stringify(import.meta.resolve('@conclave/core'))}
const lookup = host => (host === 'own-name' ? Promise.resolve(['127.0.1.1']) : nodeNetwork.lookup(host))
const [connect, onlyReachable] = process.argv.slice(1)
// The client chooses a server at random. Refusing its first connections elsewhere makes it choose the one on its host.
let isJoining = onlyReachable !== undefined
const dial = endpoint => nodeNetwork.connect(isJoining && endpoint.host !== onlyReachable ? { ...endpoint, port: 1 } : endpoint)
const logger = { log: (_level, message) => message === 'session connected' && (isJoining = false) }
const node = await joinCluster({ connect, logger, platform: { network: { ...nodeNetwork, lookup, connect: dial } } })
console.log(node.endpoint.host)
await node.close()`

const OWN = addressOf(0)

describe('advertised address', { tags: ['root'] }, () => {
  test.for([
    ["the host's own name", '0.0.0.0', ['own-name:2181'], OWN],
    ['127.0.1.1', '0.0.0.0', ['127.0.1.1:2181'], OWN],
    [
      'its own name, beside a server elsewhere',
      '127.0.1.1',
      [`own-name:2181,${addressOf(1)}:2181`, '127.0.1.1'],
      OWN,
    ],
    [
      '127.0.0.1, beside a server elsewhere',
      '127.0.0.1',
      [`127.0.0.1:2181,${addressOf(1)}:2181`, '127.0.0.1'],
      OWN,
    ],
    ['a name that no other host can use', '127.0.1.1', ['own-name:2181'], '127.0.0.1'],
    ['127.0.0.1 alone', '0.0.0.0', ['127.0.0.1:2181'], '127.0.0.1'],
  ] as const)('advertised address - a node reaches its server by %s', async ([, listen, args, expected]) => {
    await using scene = new Scene(listen)
    await scene.untilServing()
    const node = scene.hosts.start(0, [process.execPath, '--input-type=module', '-e', NODE, ...args])
    expect(await node.line(line => line)).toBe(expected)
    await node.ended
  })

  test('advertised address - an instance that is registered through 127.0.1.1 is reachable from other hosts', async () => {
    await using scene = new Scene('0.0.0.0')
    await scene.untilServing()
    const { hosts, running } = scene
    running.push(
      hosts.conclave(0, 'services', 'register', 'web', '--connect', '127.0.1.1:2181', '--', 'sleep', '600'),
    )
    const listed = await eventually(async () => {
      const list = hosts.conclave(1, 'services', 'list', 'web', '--connect', `${OWN}:2181`, '--json')
      await list.ended
      return list.stdout.includes('"address"') && list.stdout
    })
    expect(listed).toContain(`"${OWN}"`)
  })
})

/** Two hosts, each with a server of its own. The first server listens on the given address. */
class Scene implements AsyncDisposable {
  readonly hosts = new Hosts(2)
  readonly running: TestProcess[]
  readonly #folder = temporaryFolder()

  constructor(listen: string) {
    this.running = [listen, addressOf(1)].map((address, host) =>
      this.hosts.conclave(
        host,
        'server',
        '--data-dir',
        join(this.#folder.path, String(host)),
        '--host',
        address,
      ),
    )
  }

  async untilServing(): Promise<void> {
    await eventually(() => this.running.every(({ stdout, stderr }) => `${stdout}${stderr}`.includes('2181')))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const command of this.running.reverse()) await command.terminate()
    this.hosts[Symbol.dispose]()
    await this.#folder.remove()
  }
}
