import { CONCLAVE_VERSION, isEarlierRelease } from '@conclave/core'
import { expect, test } from 'vitest'
import { refuseOldNodes, SILENT_NODE_TIMEOUT_MS } from '../../../src/connect/refuse-old-nodes.ts'
import { cancelDowngrade } from '../../../src/connect/downgrade.ts'
import { storeStop } from '../../../src/fleet/control/stop-program.ts'
import { decodeAgentRecord, encodeAgentRecord } from '../../../src/fleet/records/agent-record.ts'
import { agentRecord } from '../../support/agent-records.ts'
import { layout, refusalOf, withApplications } from '../../support/applications.ts'

const refusal = (who: string, release: string): string =>
  `${who} runs Conclave ${release}, which cannot run beside ${CONCLAVE_VERSION}; upgrade to 0.10.0 first, or stop all processes`

/** Adds a candidate whose process would listen on the host `old`. */
async function forgeCandidate(zk, version: string | undefined): Promise<string> {
  const node = { nodeId: 'old', pid: 1, endpoint: { host: 'old', port: 1 }, incarnation: 'i', version }
  await zk.ensurePath(layout.election)
  const options = { mode: 'ephemeralSequential' }
  return (await zk.create(`${layout.election}/old-latch-`, JSON.stringify(node), options)).path
}

test.for([
  ['0.9.0', '0.10.0', true],
  ['0.4.0 or older', '0.10.0', true],
  ['0.10.0', '0.10.0', false],
  ['0.10.1', '0.10.0', false],
  ['0.100.0', '0.11.0', false],
  ['1.0.0', '0.10.0', false],
] as const)('releases - %s is earlier than %s: %s', ([release, other, expected]) => {
  expect(isEarlierRelease(release, other)).toBe(expected)
})

test.for([
  ['0.9.0', `OLD_RELEASE: ${refusal('node NAME', '0.9.0')}`],
  [undefined, `OLD_RELEASE: ${refusal('node NAME', '0.4.0 or older')}`],
  ['0.10.0', 'no error'],
] as const)('old node - a new node and a client judge a running leader of %s', ([version, expected]) =>
  withApplications(async ({ connect, world }) => {
    const [first, second] = [await connect('a'), await connect('b')]
    const [nodeId] = (await first.work(String)).id.split('/')
    await world.sleep(3_000)
    const path = `${layout.election}/${(await first.zk.getChildren(layout.election)).children[0]}`
    const data = JSON.parse(String((await first.zk.getData(path)).data))
    expect(data).toMatchObject({ allowsStandIn: true, runsQueues: true, countsTokens: true })
    await first.zk.setData(path, JSON.stringify({ ...data, version }))
    const message = expected.replace('NAME', nodeId!)
    expect(await refusalOf(refuseOldNodes(second.cluster.source))).toBe(message)
    expect(await refusalOf(second.work(String))).toBe(message)
    await world.sleep(1_000)
    expect((await first.zk.getChildren(layout.election)).children).toHaveLength(
      message === 'no error' ? 2 : 1,
    )
  }),
)

test('old node - a dead one does not delay a new node, which expels its candidate', () =>
  withApplications(async ({ connect, logged }) => {
    const { zk, work, queue } = await connect('app')
    const path = await forgeCandidate(zk, '0.8.0')
    await work(String)
    expect(await (await queue.add('any', 7)).result()).toBe('7')
    expect(await zk.exists(path)).toBeNull()
    expect(logged('node old may not lead')).toMatchObject([{ reason: refusal('node old', '0.8.0') }])
  }))

test('old node - a silent one is refused unless its session ends', () =>
  withApplications(async ({ connect, world, logged }) => {
    const { zk, cluster } = await connect('app')
    const path = await forgeCandidate(zk, '0.8.0')
    world.network.serve('old', 'silent')
    expect(await refusalOf(refuseOldNodes(cluster.source))).toBe(
      `OLD_RELEASE: ${refusal('node old', '0.8.0')}`,
    )
    expect(logged('node old does not answer')).toHaveLength(1)
    const checking = refusalOf(refuseOldNodes(cluster.source))
    await world.sleep(SILENT_NODE_TIMEOUT_MS / 2)
    await zk.delete(path)
    expect(await checking).toBe('no error')
  }))

test('old node - one that joins later stops no new node, and the status names it', () =>
  withApplications(async ({ connect, world }) => {
    const [first, second] = [await connect('a'), await connect('b')]
    await first.work(String)
    await world.sleep(3_000)
    const path = await forgeCandidate(first.zk, '0.9.0')
    world.network.serve('old', 'silent')
    expect((await first.cluster.status()).versionProblems).toEqual([refusal('node old', '0.9.0')])
    await second.work(String)
    await world.sleep(1_000)
    expect(await first.zk.exists(path)).toBeNull()
  }))

test('old agent - the status names it, and restarts and stops of its program are refused', () =>
  withApplications(async ({ connect }) => {
    const { zk, cluster } = await connect('app')
    const { reports: _, ...agent } = agentRecord({ host: 'old', nodes: [] })
    await zk.ensurePath(layout.agents)
    await zk.create(`${layout.agents}/old`, JSON.stringify({ program: 'web', agent }), { mode: 'ephemeral' })
    const message = refusal('the agent on old', '0.8.0 or older')
    expect(await cluster.status()).toMatchObject({ agents: [], versionProblems: [message] })
    expect(await refusalOf(cluster.restart({ name: 'web' }))).toBe(`OLD_RELEASE: ${message}`)
    expect(await refusalOf(storeStop({ zk, layout }, 'web', true))).toBe(`OLD_RELEASE: ${message}`)
  }))

test('agent record - names its release, and counts as 0.10.0 without one', () => {
  const record = agentRecord({ host: 'a', nodes: ['n'] })
  const decode = (value: object) => decodeAgentRecord(Buffer.from(JSON.stringify(value)))
  expect(JSON.parse(encodeAgentRecord(record, undefined)).release).toBe(CONCLAVE_VERSION)
  expect(decode(record)).toMatchObject(record)
  expect(decode({ ...record, release: '0.9.0' })).toMatchObject({ refusal: { code: 'OLD_RELEASE' } })
})

test('downgrade - a stored announcement keeps no feature out, and a cancel removes it', () =>
  withApplications(async ({ connect }) => {
    const { zk, work, queue } = await connect('app')
    await zk.ensurePath(layout.root)
    await zk.create(layout.oldNodes, JSON.stringify({ isAnnounced: true }))
    await work(String)
    expect(await (await queue.add('any', 7, { id: 'own', expiresInMs: 60_000 })).result()).toBe('7')
    for (const _ of [1, 2]) await cancelDowngrade(zk, 'test')
    expect(await zk.exists(layout.oldNodes)).toBeNull()
  }))
