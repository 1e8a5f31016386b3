import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually } from '@conclave/testing'
import { expect, onTestFailed, test } from 'vitest'
import { addressOf } from '../../bench/support/hosts.ts'
import { HUBS } from '../../bench/support/three-hubs.ts'
import { fillDiskOf } from '../support/full-disk.ts'
import { HubHosts, PATIENCE, WEB } from './support/hub-hosts.ts'

const WRONG_CLOCK = new URL('./support/wrong-clock.mjs', import.meta.url).href
const NFT = fileURLToPath(new URL('../../.cache/programs/nftables/run/nft', import.meta.url))
const AT_RISK = 'may not survive the loss of one more machine'
const SAFE = 'would survive the loss of one more machine'
/** Sends bytes to a port of the own host, and prints the answer. */
const SEND = `const socket = net.connect(process.argv[1], '127.0.0.1').on('error', () => {})
socket.write(process.argv[2], 'hex')
socket.pipe(process.stdout)`

test(
  'three hubs - each fault shows with its cause, and applications go to a hub that serves',
  { tags: ['root', 'apache-zookeeper'], timeout: 600_000 },
  async () => {
    await using site = new HubHosts()
    onTestFailed(() => void process.stderr.write(site.logs))
    const token = /:([^:@/]+)@/.exec(site.env['CONCLAVE_OPERATOR']!)![1]
    const metricsOf = async (hub: number): Promise<string> =>
      (await site.ask('get', `http://${addressOf(hub)}:7001/api/v1/metrics`, token)).text ?? ''
    const untilMetric = (hub: number, sample: string) =>
      eventually(async () => (await metricsOf(hub)).includes(`\n${sample}\n`), { ...PATIENCE, what: sample })
    const problem = (hub: number, check: string) =>
      `conclave_hub_problems{hub="${addressOf(hub)}:7000",check="${check}"} 1`

    // The last hub gets a store of its own, and a fourth machine takes the name of the first.
    for (const hub of HUBS) site.start(hub)
    await site.untilReady(true, true, true)
    await untilMetric(0, 'conclave_hubs_survive_loss 1')
    await site.hubs[2]!.terminate()
    site.start(2, { prepare: `mount -t tmpfs tmpfs ${site.pathOf('store')}` })
    await site.untilSaid(2, "the hub does not see the cluster's store")
    site.start(WEB, { self: 0 })
    await site.untilReady(true, true, false)
    await untilMetric(1, problem(2, 'store'))
    // The metrics merge the reports of all hubs. A command asks one hub, whose view of its peers can be a second old.
    await Promise.all([0, 1].map(hub => site.untilKnown(hub, 'all hubs the same --store')))
    const [doctor, status] = await Promise.all([site.operate('doctor'), site.operate('status')])
    expect(doctor.code).toBe(1)
    for (const { stdout } of [doctor, status]) {
      expect(stdout).toContain('all hubs the same --store')
      expect(stdout).toContain(AT_RISK)
    }
    await site.untilSaid(WEB, `another machine already runs as the hub ${addressOf(0)}:7000`)
    expect((await site.hubs[WEB]!.terminate()).code).toBe(0)

    await site.hubs[2]!.terminate()
    site.start(2, { env: { NODE_OPTIONS: `--import=${WRONG_CLOCK}` } })
    await site.untilSaid(2, "the hub's clock is about 2 hours ahead")
    await untilMetric(0, problem(2, 'clock'))
    await site.untilSaid(2, 'this hub runs no server, because its clock')
    const toggleClock = () => process.kill(site.hubs[2]!.pid, 'SIGUSR2')
    toggleClock()
    await site.untilReady(true, true, true)
    await untilMetric(2, 'conclave_hubs_survive_loss 1')
    // A server that runs is stopped too.
    toggleClock()
    await untilMetric(0, problem(2, 'quorum'))
    await site.untilReady(true, true, false)
    toggleClock()
    await site.untilReady(true, true, true)
    await untilMetric(2, 'conclave_hubs_survive_loss 1')

    // The application has no choice but a follower, until that follower loses its link to the leader.
    const { leader } = JSON.parse((await site.operate('status', '--json')).stdout)
    const leading = HUBS.find(hub => leader.nodeId.includes(addressOf(hub)))!
    const [third, cut] = HUBS.filter(hub => hub !== leading) as [number, number]
    for (const hub of [leading, third]) site.hosts.losePackets(WEB, hub)
    await site.ask('connect', site.env['CONCLAVE_CONNECT']!)
    expect(await site.ask('double', 1)).toBe(2)
    site.hosts.deliverPackets(WEB)
    const rule = (verb: 'add' | 'del', from: number, to: number) =>
      site.hosts.ip(from, `rule ${verb} to ${addressOf(to)} dport 7013 blackhole`)
    rule('add', leading, cut)
    rule('add', cut, leading)
    const makeRoom = fillDiskOf(site.hubs[third]!.pid)
    expect(await site.ask('double', 2)).toBe(4)
    await site.untilSaid(cut, `cannot reach the cluster's leader at ${addressOf(leading)}:7013`)
    await site.untilReady(...HUBS.map(hub => hub === leading))
    await site.untilSaid(leading, `the hub ${addressOf(cut)}:7000 could not serve as the leader`)
    for (const sample of [problem(cut, 'leader'), problem(third, 'disk'), 'conclave_hubs_survive_loss 0'])
      await untilMetric(cut, sample)

    // Both followers lose their links to the leader. The leader can still connect to them, so it resigns.
    makeRoom()
    rule('del', leading, cut)
    rule('add', third, leading)
    await site.untilSaid(leading, 'so it resigns')
    await site.untilReady(true, true, true)

    for (const hub of [cut, third]) rule('del', hub, leading)
    await untilMetric(leading, 'conclave_hubs_survive_loss 1')
  },
)

test(
  'three hubs - a firewall that rejects port 7011 between the followers is a risk',
  { tags: ['root', 'apache-zookeeper', 'nftables'], timeout: 600_000 },
  async () => {
    await using site = new HubHosts()
    onTestFailed(() => void process.stderr.write(site.logs))
    const run = async (host: number, ...command: string[]): Promise<string> => {
      const started = site.hosts.start(host, command)
      expect(await started.ended, started.stderr).toMatchObject({ code: 0 })
      return started.stdout
    }
    const send = (host: number, port: number, bytes: Buffer): Promise<string> =>
      run(host, process.execPath, '-e', SEND, String(port), bytes.toString('hex'))
    for (const hub of HUBS) site.start(hub)
    await site.untilKnown(0, SAFE)
    const modes = await Promise.all(HUBS.map(hub => send(hub, 7014, Buffer.from('srvr'))))
    const leading = modes.findIndex(mode => mode.includes('Mode: leader'))
    const [a, b] = HUBS.filter(hub => hub !== leading) as [number, number]

    // The first packet of an observer. Without a certificate, it gets at most an alert of TLS.
    const hello = '00000010 0000000000000000 00000014 0000000000000009 00010000 0000000000000000 ffffffff'
    const answer = await send(a, 7011, Buffer.from(hello.replaceAll(' ', ''), 'hex'))
    expect(['', '\x15']).toContain(answer.slice(0, 1))

    for (const [from, to, kind] of [
      [a, b, 'tcp reset'],
      [b, a, 'icmp port-unreachable'],
    ] as const) {
      const rule = `ip saddr ${addressOf(from)} tcp dport 7011 reject with ${kind};`
      await run(to, NFT, `table ip guard { chain in { type filter hook input priority 0; ${rule} }; }`)
    }
    await site.untilSaid(a, `the server of the hub ${addressOf(b)}:7000 cannot be reached on port 7011`)
    await site.untilSaid(b, `the server of the hub ${addressOf(a)}:7000 cannot be reached on port 7011`)
    await site.untilKnown(leading, AT_RISK)
    for (const hub of [a, b]) await run(hub, NFT, 'flush ruleset')
    await site.untilKnown(leading, SAFE)

    // The follower that wins the election has freed the port in time.
    await site.hubs[leading]!.terminate()
    await site.ask('connect', site.env['CONCLAVE_CONNECT']!)
    expect(await site.ask('double', 1)).toBe(2)
    for (const hub of [a, b])
      expect(readFileSync(join(site.pathOf(hub), 'hub-server', 'conclave-server.log'), 'utf8')).not.toContain(
        'BindException',
      )
  },
)
