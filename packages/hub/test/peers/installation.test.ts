import { expect, test } from 'vitest'
import { parsePeers } from '../../src/peers/peer-list.ts'
import { judgeProbes } from '../../src/peers/peer-probes.ts'
import { judgeStart } from '../../src/peers/start-verdict.ts'

const PEERS = parsePeers('a,b,c', 7000)
const KNOCKS = { o: 'open', r: 'refused', s: 'silent' }

/** A `*` marks the seed, a `+` the permission, and a `!` a hub that serves. */
function answerOf(word: string, index: number) {
  const { id, name } = PEERS[index]
  const data = /\w+/.exec(word)![0]
  const state = ['down', 'stranger'].includes(data)
    ? { problem: data, isMismatch: data === 'stranger' }
    : { data, isSeed: word.includes('*'), hasBackup: false, mayFound: word.includes('+') }
  const report = word.includes('!') ? { state: 'serving', problems: [] } : undefined
  return { seen: { id, name, ...state }, report } as never
}

/** The letters after the colon are the results for the ports 7000, and 7010 to 7013. */
function probeOf(text: string, index: number) {
  const [word, letters] = text.split(':')
  const [applications, state, quorum, election, node] = letters.split('').map(letter => KNOCKS[letter])
  const ports = { applications, state, quorum, election, node }
  return Object.assign(answerOf(word, index), { peer: PEERS[index], ports })
}

test.each([
  ['init', 'down:rrrrr down:sssss', 'accepted'],
  ['init', 'down:rssss down:rrrrr', 'blocks ports 7010, 7011, 7012, 7013 of a'],
  ['init', 'down:rrrrr stranger:ooooo', 'b already runs a hub'],
  ['join', 'none:oorrr down:sssss', 'accepted'],
  ['join', 'none:sorrr down:rrrrr', 'accepted'],
  ['join', 'down:rrrrr down:rrrrr', 'accepted'],
  ['join', 'stranger:ooooo none:oorrr', 'accepted'],
  ['join', 'stranger:ooooo down:rrrrr', 'belongs to another cluster'],
  ['join', 'down:sssss down:rrrrr', 'a does not answer on port 7010'],
  ['join', 'down:rrrrr down:orrrr', 'b does not answer on port 7010'],
  ['join', 'shared!:ooooo shared!:oooor', 'blocks port 7013 of b'],
  ['restore', 'down:sssss down:sssss', 'accepted'],
  ['restore', 'none:oorrr shared:oorrr', 'b has data'],
])('installation - %s beside %s', (command, peers, verdict) => {
  const intent = { hasToken: command !== 'init', hasBackup: command === 'restore' }
  expect(judgeProbes(peers.split(' ').map(probeOf), intent) ?? 'accepted').toContain(verdict)
})

test.each([
  ['down none none', false, 'starting'],
  ['none+ down down', false, 'waits for b:7000 and c:7000'],
  ['single none down', false, 'keeps serving alone'],
  ['none shared down', false, 'waits for c:7000'],
  ['none none none', true, 'to restore a backup'],
  ['none none shared', true, 'hub recover'],
  ['none none+ none', true, 'starting'],
  ['none down none', true, 'starting'],
  ['shared shared down', false, 'starting'],
  ['shared down down', false, 'waits for'],
  ['shared! shared! down', false, 'serving'],
])('installation - the start of the first hub of %s', (hubs, hasSeenBoth, verdict) => {
  const [own, ...others] = hubs.split(' ').map(answerOf)
  expect(JSON.stringify(judgeStart(own, others, hasSeenBoth))).toContain(verdict)
})

test('installation - a hub that waits for DNS is no obstacle', () => {
  const [own, ...others] = ['shared', 'shared!', 'shared!'].map(answerOf)
  const problems = [{ check: 'identity', cause: 'the other hubs do not reach this machine', remedy: 'wait' }]
  const judge = (isGated: boolean) =>
    judgeStart(Object.assign({}, own, { report: { state: 'starting', problems, isGated } }), others, true)
  expect(judge(false)).toMatchObject({ obstacle: expect.stringContaining('do not reach') })
  expect(judge(true)).toEqual({ type: 'starting' })
})
