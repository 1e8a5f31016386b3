import { eventually, TemporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { addressOf, CONCLAVE, Hosts } from '../cluster/support/hosts.ts'
import { program } from '../support/programs.ts'

/** Registers a service, and prints the ids that the agent then lists. */
const REGISTER = `
const [agent, ID] = process.argv.slice(1)
const send = (path, options) => fetch('http://' + agent + ':8500/v1/agent/' + path + '?token=Jq7xT2mWv9KpL4zRb8NcY5hD', options)
await send('service/register', { method: 'PUT', body: JSON.stringify({ Name: 'web', ID }) })
console.log(Object.keys(await (await send('services')).json()).join())
`

test.each(['0.0.0.0', '::'])(
  'registry on %s - each host has its own agent, and DNS answers from the address that was asked',
  { tags: ['root', 'dig'] },
  async wildcard => {
    await using folder = new TemporaryFolder()
    using hosts = new Hosts(2)
    const flags = [
      '--connect',
      `embedded:${folder.path}`,
      '--host',
      wildcard,
      '--consul',
      '8500',
      '--dns',
      '8600',
      '--json',
    ]
    const server = hosts.start(0, [...CONCLAVE, 'services', 'serve', ...flags], {
      env: { CONCLAVE_REGISTRY_TOKEN: 'Jq7xT2mWv9KpL4zRb8NcY5hD' },
    })
    await using _stop = { [Symbol.asyncDispose]: async () => void (await server.kill()) }
    await server.line(line => line.startsWith('{') || undefined)
    const output = async (host: number, ...command: string[]) => {
      const running = hosts.start(host, command)
      await running.ended
      return running.stdout.trim()
    }

    const register = (host: number, agent: string, id: string) =>
      output(host, process.execPath, '--input-type=module', '-e', REGISTER, agent, id)
    expect(await register(1, addressOf(0), 'remote')).toBe('remote')
    expect(await register(0, '127.0.0.1', 'local')).toBe('local')
    expect(await register(0, '127.0.0.2', 'neighbour')).toBe('neighbour')
    expect(await register(1, addressOf(0), 'second')).toBe('remote,second')

    const dig = (host: number, address: string) =>
      output(host, program('dig'), `@${address}`, '-p', '8600', '+short', '+notcp', 'ns.consul')
    for (const address of ['127.0.0.1', '127.0.0.2', '127.0.0.254', '127.0.1.1'])
      expect(await dig(0, address)).toBe(address)
    const added = addressOf(50)
    hosts.ip(0, `address add ${added}/24 dev cable`)
    expect(await dig(1, addressOf(0))).toBe(addressOf(0))
    await eventually(async () => (await dig(1, added)) === added, { everyMs: 200 })
  },
)
