import { describe, expect, test } from 'vitest'
import { addressOf, Hosts } from '../../support/hosts.ts'
import { Firewall } from './support/firewall.ts'

const LISTEN = `require('net').createServer(socket => socket.end()).listen(7000, () => console.log('ready'))`
const CONNECT = `
const socket = require('net').connect(7000, process.argv[1], () => end('connected'))
const end = outcome => (console.log(outcome), process.exit())
socket.on('error', error => end(error.code)).setTimeout(Number(process.argv[2]), () => end('silence'))`

// Without this test, a rule that has no effect would let the faults pass.
describe('firewall', { tags: ['root'] }, () => {
  test('firewall - refuses or loses connections until its rule ends', async () => {
    using hosts = new Hosts(3)
    const firewall = new Firewall(hosts, [0, 1], 2)
    const server = hosts.start(1, [process.execPath, '-e', LISTEN])
    const connect = (from: number, timeoutMs: number): Promise<string> =>
      hosts.start(from, [process.execPath, '-e', CONNECT, addressOf(1), String(timeoutMs)]).line(line => line)
    try {
      await server.line(line => line)
      for (const [begin, from, outcome] of [
        [() => firewall.reject(1, addressOf(1), '7000-7001'), 0, 'ECONNREFUSED'],
        [() => firewall.dropOutgoing(1), 0, 'silence'],
        [() => firewall.dropFromPorts(1, '7000-7001'), 0, 'silence'],
        [() => firewall.dropToPorts(0, '7000'), 0, 'silence'],
        [() => firewall.dropToPorts(1, '7000'), 1, 'silence'],
      ] as const) {
        const undo = begin()
        expect(await connect(from, outcome === 'silence' ? 500 : 30_000)).toBe(outcome)
        undo()
        expect(await connect(from, 30_000)).toBe('connected')
      }
      // Faults overlap in the mix, so a rule can begin while a cable is pulled.
      hosts.disconnect(0)
      firewall.reject(1, addressOf(1), '7000')()
      hosts.connect(0)
      firewall.reject(1, addressOf(1), '7000')
      expect(await connect(0, 30_000)).toBe('ECONNREFUSED')
    } finally {
      await server.kill()
    }
  })
})
