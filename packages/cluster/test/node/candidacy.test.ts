// @module-tag ci

import type { ZooKeeper } from '@conclave/client'
import { silentLogger } from '@conclave/core'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { DeathWatch } from '../../src/base/death/death-watch.ts'
import { askWitnesses } from '../../src/base/death/witnesses.ts'
import { Candidates } from '../../src/base/members/candidates.ts'
import type { HostProcess, Testimony } from '../../src/base/members/member-process.ts'
import { Candidacy } from '../../src/node/leader/candidacy.ts'
import { holdOffice, type Office } from '../../src/base/znodes/office.ts'
import { ScriptedWorker } from '../support/scripted-worker.ts'
import { SimulatedCoordination } from '../support/simulated-coordination.ts'

/** Enough for elections. No session expires in this time. */
const SOON_MS = 1_000
/** The sessions of dead nodes expire in this time. */
const LATER_MS = 30_000

let coordination: SimulatedCoordination
let nodes: Node[]
/** The nodes that were elected, in their order. */
let led: string[]
/** The offices that nodes have held, as leaders or as stand-ins, in their order. */
let offices: { readonly nodeId: string; readonly office: Office }[]
/** The nodes whose sessions have been ended by others. */
let ended: bigint[]
let deadPids: Set<number>

beforeEach(async () => {
  coordination = await SimulatedCoordination.start()
  nodes = []
  led = []
  offices = []
  ended = []
  deadPids = new Set()
})

afterEach(async () => {
  for (const node of nodes) node.leave()
  await coordination[Symbol.asyncDispose]()
})

interface Node {
  /** Kills the process. The servers do not notice it. */
  kill(): void
  /** A firewall resets and refuses the connections of other nodes. */
  reject(): void
  leave(): void
}

/** Starts a node that leads as often and as long as it can. `isReachable`: others can connect to it. */
async function join(nodeId: string, { host = 'shared', isReachable = true } = {}): Promise<Node> {
  const { simulated, layout } = coordination
  const { network } = simulated
  const { zk, process } = await coordination.connect()
  const { clock } = zk.platform
  const hostProcess = { pidScope: host, pid: nodeId.charCodeAt(0) }
  const testify = ({ pidScope, pid }: HostProcess): Testimony =>
    pidScope !== host ? 'none' : deadPids.has(pid) ? 'gone' : 'running'
  const worker = new ScriptedWorker(nodeId)
  worker.session = { sessionId: `0x${nodeId}`, sessionPassword: '' }
  worker.testify = testify
  if (isReachable) await worker.listen({ clock, network })
  const line = new Candidates(zk, layout)
  const context = { platform: zk.platform, network, logger: silentLogger }
  const deathWatch = new DeathWatch({
    ...context,
    askWitnesses: suspect => askWitnesses({ clock, network, candidates: line, testify }, suspect),
    endSession: ({ sessionId }) => Promise.resolve(ended.push(sessionId)),
  })
  const work = (office: Office): Promise<unknown> => {
    offices.push({ nodeId, office })
    return new Promise(resolve => office.signal.addEventListener('abort', () => resolve(undefined)))
  }
  const self = { nodeId, pid: 1, endpoint: worker.endpoint, incarnation: nodeId, hostProcess }
  const candidacy = new Candidacy({
    ...context,
    zk,
    layout,
    candidates: line,
    deathWatch,
    self,
    standIn: work,
  })
  const leaving = new AbortController()
  const campaign = async (): Promise<void> => {
    while (!leaving.signal.aborted) {
      const lease = await candidacy.campaign(leaving.signal)
      led.push(nodeId)
      await holdOffice(zk, lease, work)
    }
  }
  campaign().catch(() => {})
  const node = {
    kill: () => {
      deadPids.add(hostProcess.pid)
      deathWatch.close()
      process.freeze()
      network.stop(nodeId)
    },
    reject: () => network.stop(nodeId),
    leave: () => {
      process.thaw()
      leaving.abort()
    },
  }
  nodes.push(node)
  await coordination.advance(SOON_MS)
  return node
}

/** Starts a node that is alone on its host. */
function joinAlone(nodeId: string): Promise<Node> {
  return join(nodeId, { host: nodeId })
}

function holders(): string {
  return offices.map(({ nodeId }) => nodeId).join('')
}

/** The tokens rise, and the servers accept the writes of the last office only. */
async function expectOneValidOffice(): Promise<void> {
  const { zk } = await coordination.connect()
  const tokens = offices.map(({ office }) => office.fencingToken)
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => Number(a - b)))
  const accepted = await Promise.all(offices.map(({ office }) => isAccepted(zk, office)))
  expect(accepted).toEqual(offices.map((_, index) => index === offices.length - 1))
}

function isAccepted(zk: ZooKeeper, { check }: Office): Promise<boolean> {
  return zk.multi([check]).then(
    () => true,
    () => false,
  )
}

test('candidates - when the leader dies, the next one on its host leads at once and ends its session', async () => {
  const [a] = [await join('a'), await join('b'), await join('c')]
  a.kill()
  await coordination.advance(SOON_MS)
  expect([led, holders(), ended]).toEqual([['a', 'b'], 'ab', [0xan]])
})

test('candidates - the next one on another host gets the proof from a witness', async () => {
  const [a] = [await join('a'), await joinAlone('b'), await join('c')]
  a.kill()
  await coordination.advance(SOON_MS)
  expect([led, holders(), ended]).toEqual([['a', 'b'], 'ab', [0xan]])
})

test('candidates - a newcomer expels a leader that has died on its host', async () => {
  const a = await join('a')
  a.kill()
  await join('b')
  expect([led, ended]).toEqual([['a', 'b'], []])
})

test('candidates - when all but the last die together, the last one leads', async () => {
  const doomed = [await join('a'), await join('b'), await join('c'), await join('d')]
  await join('e')
  for (const node of doomed) node.kill()
  await coordination.advance(SOON_MS)
  expect(led).toEqual(['a', 'e'])
})

test('candidates - a leader whose link breaks still leads', async () => {
  await joinAlone('a')
  await joinAlone('b')
  const { network } = coordination.simulated
  for (const connection of network.connections) if (connection.remote.host === 'a') connection.cut()
  await coordination.advance(SOON_MS)
  expect([led, holders(), ended]).toEqual([['a'], 'a', []])
})

test('candidates - newcomers leave a leader alone that refuses their connections', async () => {
  for (const nodeId of ['a', 'b', 'c']) await join(nodeId, { host: nodeId, isReachable: false })
  await coordination.advance(LATER_MS)
  expect([led, holders(), ended]).toEqual([['a'], 'a', []])
})

test('candidates - a witness keeps a leader behind a firewall in office', async () => {
  const [a] = [await join('a'), await joinAlone('b'), await join('c')]
  a.reject()
  await coordination.advance(LATER_MS)
  expect([led, holders(), ended]).toEqual([['a'], 'a', []])
})

test('candidates - without a witness, the next one stands in at once, and leads after the session timeout', async () => {
  const [a] = [await joinAlone('a'), await joinAlone('b'), await joinAlone('c')]
  a.kill()
  await coordination.advance(SOON_MS)
  expect([led, holders(), ended]).toEqual([['a'], 'ab', []])
  await expectOneValidOffice()
  await coordination.advance(LATER_MS)
  expect([led, holders(), ended]).toEqual([['a', 'b'], 'abb', []])
  await expectOneValidOffice()
})

test('candidates - a living leader takes its office back from a stand-in, and keeps it', async () => {
  const [a] = [await joinAlone('a'), await joinAlone('b')]
  a.reject()
  await coordination.advance(LATER_MS)
  expect([led, holders(), ended]).toEqual([['a'], 'aba', []])
  await expectOneValidOffice()
})

test.each([
  ['the stand-in dies, too', [0, 1], 'abc'],
  ['the next candidate has died before the leader', [1, 0], 'ac'],
])('candidates - %s - the third one stands in until it leads', async (_what, order, expected) => {
  const all = [await joinAlone('a'), await joinAlone('b'), await joinAlone('c')]
  for (const index of order) {
    all[index]!.kill()
    await coordination.advance(SOON_MS)
  }
  expect([led, holders()]).toEqual([['a'], expected])
  for (let waitedMs = 0; waitedMs < LATER_MS; waitedMs += SOON_MS) {
    await coordination.advance(SOON_MS)
    expect(offices.at(-1)!.office.isHeld()).toBe(true)
  }
  expect([led, ended]).toEqual([['a', 'c'], []])
  await expectOneValidOffice()
})

test('candidates - a process that starts on the host of a dead leader ends the wait', async () => {
  const [a] = [await join('a'), await joinAlone('b')]
  a.kill()
  await coordination.advance(SOON_MS)
  await join('c')
  await coordination.advance(2 * SOON_MS)
  expect([led, ended]).toEqual([['a', 'b'], [0xan]])
})
