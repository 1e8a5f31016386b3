import { describe, expect, test } from 'vitest'
import type { Facts, HealthReport, PeerFacts } from '../src/health/facts.ts'
import { HealthMachine, type Health } from '../src/health/health-machine.ts'

const NAMES = ['a', 'b', 'c']
const DAY_MS = 86_400_000
const LEADER = { nodeId: 'hub@a', isOwn: false, address: 'a:7013', unreachable: undefined }

/** The faults of one hub. */
interface Faults extends Partial<Omit<Facts, 'node'>> {
  node?: Partial<NonNullable<Facts['node']>>
  clockMs?: number
  isDown?: boolean
  isMute?: boolean
  /** Changes how the hub sees the peers with these names. */
  sees?: Record<string, Partial<PeerFacts>>
}

const FAULTS = {
  link: { node: { leader: { ...LEADER, unreachable: 'no answer' } } },
  noLeader: { node: { leader: undefined } },
  foreignStore: { node: { storeFailure: { reason: 'no identity', isForeign: true } } },
  storeDown: { node: { storeFailure: { reason: 'timed out', isForeign: false } } },
  fullDisk: { disk: 'full' },
  lowDisk: { disk: 'low' },
  memory: { isMemoryFull: true },
  clock: { clockMs: 3 * DAY_MS },
  quorum: { hasQuorum: false },
} satisfies Record<string, Faults>

/** Machines that hear each other's reports a second late. The first hub leads. */
function hubs(count = 3, faults: Faults[] = []) {
  const names = NAMES.slice(0, count)
  const machines = names.map(() => new HealthMachine())
  const logs = names.map((): string[] => [])
  /** In seconds. */
  const resignations: number[] = []
  const history: Health['state'][][] = []
  let [healths, nowMs] = [[] as Health[], 0]
  const peerOf = (from: number, name: string, report: HealthReport | undefined): PeerFacts => {
    const { isDown, isMute, clockMs = 0 } = faults[names.indexOf(name)] ?? {}
    const told = { report, reaches: 'self' as const, aheadMs: clockMs - (faults[from]?.clockMs ?? 0) }
    const answer = isDown ? { failure: `the hub ${name} does not answer` } : isMute ? {} : told
    return { name, nodeId: `hub@${name}`, ...answer, ...faults[from]?.sees?.[name] }
  }
  const pass = (seconds: number) => {
    for (; seconds > 0; seconds--, nowMs += 1_000) {
      const heard = healths
      healths = names.map((name, i) => {
        const { node, ...own } = faults[i] ?? {}
        const candidates = names.map(each => `hub@${each}`)
        const facts: Facts = {
          ...{ name, kind: count === 1 ? 'single' : 'peer', phase: 'open', hasQuorum: true },
          ...{ disk: undefined, isMemoryFull: false, hasTwin: false },
          node: {
            isChecked: true,
            leader: { ...LEADER, isOwn: i === 0 },
            storeFailure: undefined,
            candidates,
            spares: [],
            ...node,
          },
          peers: names.flatMap((other, j) =>
            j === i ? [] : peerOf(i, other, heard[j] ?? { state: 'starting', harm: 16, problems: [] }),
          ),
          ...own,
        }
        const { health, lines, resigns } = machines[i]!.step(facts, nowMs)
        if (resigns) resignations.push(nowMs / 1_000)
        logs[i]!.push(...lines.map(({ message }) => message))
        return health
      })
      history.push(healths.map(({ state }) => state))
    }
    return healths
  }
  pass(2)
  return { faults, logs, history, resignations, pass }
}

const statesOf = (healths: Health[]) => healths.map(({ state }) => state)
const checksOf = ({ view }: Health) => view.members.map(({ problems }) => problems.map(({ check }) => check))

test('health - three sound hubs serve, and would survive a loss', () => {
  const { pass, logs } = hubs()
  for (const { state, view } of pass(60)) expect([state, view.survivesLoss]).toEqual(['serving', true])
  expect(logs[0]).toEqual(['the cluster would survive the loss of one more machine'])
})

describe.each([
  ['link', 'leader', "cannot reach the cluster's leader at a:7013"],
  ['noLeader', 'leader', 'knows no leader'],
  ['foreignStore', 'store', "does not see the cluster's store"],
  ['storeDown', 'store', 'cannot use the store: timed out'],
  ['fullDisk', 'disk', 'takes no writes'],
  ['lowDisk', 'disk', 'nearly full'],
  ['clock', 'clock', 'about 3 days ahead of the clocks of the other hubs'],
  ['quorum', 'quorum', 'reaches no majority'],
] as const)('health - the fault %s', (fault, check, cause) => {
  test('sends the applications of one hub away, shows everywhere, and ends', () => {
    const { pass, faults, logs } = hubs()
    faults[2] = FAULTS[fault]
    const healths = pass(20)
    expect(statesOf(healths)).toEqual(['serving', 'serving', 'away'])
    for (const health of healths) {
      expect(checksOf(health)).toEqual([[], [], [check]])
      expect(health.view.survivesLoss).toBe(false)
    }
    expect(logs[2]!.filter(line => line.includes(cause))).toHaveLength(1)
    expect(logs[0]).toContain('the cluster may not survive the loss of one more machine')
    faults[2] = {}
    for (const { state, view } of pass(2)) expect([state, view.survivesLoss]).toEqual(['serving', true])
  })

  // A single hub is its own quorum.
  if (fault === 'quorum') return
  test('never makes a single hub unready', () => {
    const { pass, faults, history } = hubs(1)
    faults[0] = {
      ...FAULTS[fault],
      ...(fault === 'link' && { node: { leader: { ...LEADER, nodeId: 'n' } } }),
    }
    pass(60)
    expect(new Set(history.flat())).toEqual(new Set(['serving']))
  })
})

test.each(['noLeader', 'foreignStore', 'storeDown', 'fullDisk', 'memory'] as const)(
  'health - the fault %s sends nobody away if all hubs share it',
  fault => {
    const { pass, faults, history } = hubs()
    for (const hub of [0, 1, 2]) {
      faults[hub] = FAULTS[fault]
      pass(4)
    }
    expect(pass(60)[0]!.view.survivesLoss).toBe(fault === 'memory')
    expect(new Set(history.flat())).toEqual(new Set(['serving']))
  },
)

test('health - under mixed faults on each hub, a hub with a quorum serves', { tags: ['ci'] }, () => {
  const all: Faults[] = [{}, ...Object.values(FAULTS).filter(each => each !== FAULTS.quorum)]
  for (const first of all)
    for (const second of all)
      for (const [i, third] of [{}, first, second].entries()) {
        const { pass, faults } = hubs()
        faults.push({ ...all[(3 * i + 1) % all.length], ...first }, { ...first, ...second }, third)
        expect(statesOf(pass(25)), JSON.stringify(faults)).toContain('serving')
      }
})

test('health - a hub takes its applications back when the better hubs are gone', () => {
  const { pass, faults } = hubs()
  faults[2] = FAULTS.storeDown
  expect(pass(20)[2]!.state).toBe('away')
  faults.splice(0, 2, FAULTS.storeDown, { isDown: true })
  expect(pass(2)[2]!.state).toBe('serving')
})

test.each(['link', 'foreignStore'] as const)(
  'health - a hub that starts with the fault %s is never ready',
  fault => {
    const { pass, faults, history } = hubs(3, [{}, {}, { phase: 'starting' }])
    pass(5)
    faults[2] = { node: { isChecked: false } }
    pass(1)
    faults[2] = FAULTS[fault]
    pass(30)
    expect(new Set(history.map(states => states[2]))).toEqual(new Set(['starting', 'away']))
  },
)

test('health - a single hub that starts without its store lets the operator in', () => {
  const { pass } = hubs(1, [{ node: { ...FAULTS.foreignStore.node, leader: undefined } }])
  const [health] = pass(5)
  expect(health).toMatchObject({ state: 'serving', view: { survivesLoss: false } })
  expect(checksOf(health!)).toEqual([['store', 'leader']])
})

test('health - a dead leader sends nobody away while its session lasts', () => {
  const { pass, faults } = hubs()
  faults.push({ isDown: true }, FAULTS.link, FAULTS.link)
  expect(statesOf(pass(15)).slice(1)).toEqual(['serving', 'serving'])
  // Only a living leader keeps its session for longer.
  expect(statesOf(pass(5)).slice(1)).toEqual(['away', 'away'])
})

test('health - a silent hub has its problem once', () => {
  const { pass, faults } = hubs()
  faults[2] = { isDown: true }
  const [health] = pass(3)
  expect(checksOf(health!)).toEqual([[], [], ['peer']])
  expect(health!.view).toMatchObject({ survivesLoss: false, members: [{}, {}, { state: 'silent' }] })
})

test.each([{ failure: 'the hub c does not answer', report: undefined }, { closedPorts: [7012] }])(
  'health - a fault between the two followers leaves no spare: %o',
  c => {
    const { pass, faults } = hubs()
    faults[1] = { sees: { c } }
    const healths = pass(10)
    expect(statesOf(healths)).toEqual(['serving', 'serving', 'serving'])
    expect(healths.map(({ view }) => view.survivesLoss)).toEqual([false, false, false])
    expect(checksOf(healths[0]!)).toEqual([[], ['peer'], []])
  },
)

/** How a hub sees the other hubs that could lead, with the reason why a link fails. */
const sparing = (spares: Record<string, string | undefined>): Faults => ({
  node: {
    spares: Object.entries(spares).map(([name, unreachable]) => ({
      nodeId: `hub@${name}`,
      address: `${name}:7013`,
      unreachable,
    })),
  },
})

test('health - a follower that could not be reached as the leader leaves no spare', () => {
  const { pass, faults, logs } = hubs()
  faults[0] = sparing({ b: undefined, c: 'no answer' })
  for (const { state, view } of pass(10)) expect([state, view.survivesLoss]).toEqual(['serving', false])
  expect(logs[0]).toContain(
    'the hub c could not serve as the leader, because it cannot be reached at c:7013: no answer',
  )
})

describe('health - a leader', () => {
  const OPEN = sparing({ b: undefined, c: undefined })
  const { link, storeDown, quorum, noLeader } = FAULTS
  const linkAndStore = { node: { ...link.node, ...storeDown.node } }

  test.each<[string, Faults[]]>([
    ['neither peer reaches it', [OPEN, link, link]],
    ['it reaches only one of them', [sparing({ b: 'no answer', c: undefined }), link, link]],
    ['the third hub is down', [OPEN, link, { isDown: true }]],
    ['the third hub has no quorum', [OPEN, link, quorum]],
    ['all hubs lack the store', [{ node: { ...OPEN.node, ...storeDown.node } }, linkAndStore, linkAndStore]],
  ])('resigns if %s', (_, cut) => {
    const { pass, faults, resignations, logs } = hubs()
    faults.push(...cut)
    pass(20)
    expect(resignations).toEqual([10])
    expect(logs[0]).toContain('no other hub reaches this leader at a:7013, so it resigns')
  })

  test.each<[string, Faults[]]>([
    ['one peer reaches it', [OPEN, link, {}]],
    ['the port is closed everywhere', [sparing({ b: 'no answer', c: 'no answer' }), link, link]],
    ['no peer is a candidate', [{}, link, link]],
    ['the peers lack the store', [OPEN, linkAndStore, linkAndStore]],
    ['the peers know no leader', [OPEN, noLeader, noLeader]],
    ['both peers are down', [OPEN, { isDown: true }, { isDown: true }]],
    ['a peer has sent no report', [OPEN, link, { isMute: true }]],
  ])('stays if %s', (_, cut) => {
    const { pass, faults, resignations } = hubs()
    faults.push(...cut)
    pass(40)
    expect(resignations).toEqual([])
  })

  test('resigns less and less often if the lead comes back', () => {
    const { pass, faults, resignations } = hubs()
    faults.push(OPEN, link, link)
    pass(240)
    expect(resignations.slice(1).map((at, i) => at - resignations[i]!)).toEqual([30, 60, 120])
  })
})

describe('health - the port for followers', () => {
  const [REFUSED, OPEN] = [false, true].map(isOpen => ({ quorumPort: { port: 7011, isOpen } }))
  const namesPort = (line: string) => line.includes('cannot connect to port 7011 of the hub b')

  test.each<[string, Faults[], boolean]>([
    [
      'the two hubs that remain elect in vain',
      [{ sees: { b: REFUSED! } }, FAULTS.quorum, { isDown: true }],
      true,
    ],
    ['both peers refuse', [{ sees: { b: REFUSED!, c: REFUSED! } }], true],
    ['a peer accepts', [{ sees: { b: REFUSED!, c: OPEN! } }], false],
    ['the peer follows a silent hub', [{ sees: { b: REFUSED! } }, {}, { isDown: true }], false],
    ['this hub has a quorum', [{ hasQuorum: true, sees: { b: REFUSED!, c: REFUSED! } }], false],
  ])('if %s', (_, [own, ...others], isNamed) => {
    const { pass, faults, logs } = hubs()
    faults.push({ hasQuorum: false, ...own }, ...others)
    pass(9)
    expect(logs[0]!.some(namesPort)).toBe(false)
    pass(30)
    expect(logs[0]!.filter(namesPort)).toHaveLength(isNamed ? 1 : 0)
  })
})

test('health - a store that fails with a new file name each time is logged once for each error', () => {
  const { pass, faults, logs } = hubs(1)
  for (const code of ['EROFS', 'EROFS', 'EROFS', 'ENOSPC']) {
    const reason = `${code}: open '/store/unfinished/${Date.now()}-${crypto.randomUUID()}'`
    faults[0] = { node: { storeFailure: { reason, isForeign: false } } }
    pass(5)
  }
  expect(logs[0]).toEqual([expect.stringContaining('EROFS'), expect.stringContaining('ENOSPC')])
})

test('health - a small error of a clock is only a warning', () => {
  const { pass, faults, logs } = hubs()
  faults[1] = { clockMs: -60_000 }
  expect(pass(30)[1]).toMatchObject({ state: 'serving', view: { survivesLoss: true } })
  expect(logs[1]).toContain("the hub's clock is about 1 minute behind the clocks of the other hubs")
  faults[1] = { clockMs: -60_001 }
  expect(pass(30)[1]).toMatchObject({ state: 'away', view: { survivesLoss: false } })
})

test.each([
  [{ hasTwin: true }, 'another machine already runs as the hub c'],
  [{ sees: { a: { reaches: 'another' } } }, 'another machine already runs as the hub c'],
  [
    { sees: { a: { reaches: 'nobody' }, b: { reaches: 'nobody' } } },
    'the other hubs do not reach this machine as c',
  ],
] as const)('health - a hub with the wrong name says so: %j', (fault, cause) => {
  const { pass, logs } = hubs(3, [{}, {}, { ...fault, phase: 'starting', hasQuorum: false }])
  expect(pass(6)[2]!.state).toBe('starting')
  expect(logs[2]).toEqual([cause])
})

test('health - hubs on one machine serve, and do not promise to survive its loss', () => {
  const shared = { sharedMachine: 'laptop' }
  const healths = hubs(3, [{ sees: { b: shared } }, { sees: { a: shared } }]).pass(2)
  for (const health of healths)
    expect([health.state, health.view.survivesLoss, checksOf(health)]).toEqual([
      'serving',
      false,
      [['quorum'], ['quorum'], []],
    ])
})

describe('health - a hub that has just started', () => {
  const UNREACHED: Faults = { sees: { a: { reaches: 'nobody' } } }

  test.each<[string, Faults]>([
    ['one peer has its old address', UNREACHED],
    ['its old address leads to another hub', { sees: { a: { reaches: undefined } } }],
    ['it has the old address of a peer', { sees: { a: { failure: 'no answer', answersThird: true } } }],
  ])('is not ready while %s', (_, fault) => {
    const { pass, faults, logs } = hubs(3, [{}, {}, fault])
    const healths = pass(100)
    expect(statesOf(healths)).toEqual(['serving', 'serving', 'starting'])
    expect(healths.map(({ view }) => view.survivesLoss)).toEqual([false, false, false])
    expect(logs[2]!.filter(line => line.endsWith('in both directions with a'))).toHaveLength(1)
    faults[2] = {}
    expect([pass(2)[2]!.state, pass(1)[2]!.state]).toEqual(['starting', 'serving'])
  })

  test('still waits after a lost quorum', () => {
    const { pass, faults } = hubs(3, [{}, {}, { ...UNREACHED, hasQuorum: false }])
    faults[2] = UNREACHED
    expect(pass(60)[2]!.state).toBe('starting')
  })

  test('waits for two minutes at most', () => {
    const { pass, logs } = hubs(3, [{}, {}, UNREACHED])
    expect([pass(118)[2]!.state, pass(1)[2]!.state]).toEqual(['starting', 'serving'])
    expect(logs[2]).toContainEqual(expect.stringContaining('stops waiting'))
  })

  test('does not wait for a peer that is down', () => {
    expect(hubs(3, [{}, { isDown: true }, {}]).pass(1)[2]!.state).toBe('serving')
  })

  test('stays ready once it has been ready', () => {
    const { pass, faults } = hubs()
    faults[2] = UNREACHED
    expect(pass(60)[2]!.state).toBe('serving')
  })
})

describe('health - beside hubs that have sent no report', () => {
  const mixed = () => hubs(3, [{ isMute: true }, { isMute: true }, {}])

  test('an old hub is a spare while it is a candidate', () => {
    const { pass, faults } = mixed()
    expect(pass(1)[2]!.view).toMatchObject({ survivesLoss: true, members: [{ state: 'unknown' }, {}, {}] })
    faults[2] = { node: { candidates: ['hub@a', 'hub@c'] } }
    const [, , health] = pass(20)
    expect([health!.view.survivesLoss, checksOf(health!)]).toEqual([false, [[], ['peer'], []]])
  })

  test.each([
    ['link', 'away'],
    ['foreignStore', 'away'],
    ['storeDown', 'serving'],
    ['noLeader', 'serving'],
  ] as const)('with the fault %s, a new hub is %s', (fault, state) => {
    const { pass, faults } = mixed()
    faults[2] = FAULTS[fault]
    expect(pass(20)[2]!.state).toBe(state)
  })
})

test('health - a full memory or disk refuses new work, with the reason', () => {
  const whyFullUnder = (faults: Faults) => hubs(1, [faults]).pass(1)[0]!.whyFull
  expect(whyFullUnder(FAULTS.memory)).toBe("the hub's memory is nearly full")
  expect(whyFullUnder(FAULTS.fullDisk)).toBe("the hub's disk takes no writes, and may be full")
  expect(whyFullUnder(FAULTS.lowDisk)).toBeUndefined()
})

test('health - single or uncounted copies on one hub end the redundancy of all, and send nobody away', () => {
  const faults: Faults[] = [{}, {}, { node: { copies: { whyUnknown: 'hub@a does not list its values' } } }]
  const { pass, logs } = hubs(3, faults)
  const answers = (seconds: number) => pass(seconds).map(({ state, view }) => `${state} ${view.survivesLoss}`)
  expect(answers(5)).toEqual(Array(3).fill('serving false'))
  expect(logs[2]).toEqual([])
  expect(pass(15)[2]!.problems).toMatchObject([{ check: 'disk' }])
  for (const singles of [9, 8]) {
    faults[2] = { node: { copies: { singles } } }
    expect(answers(20)).toEqual(Array(3).fill('serving false'))
  }
  expect(logs[2]!.filter(line => line.includes('only one copy'))).toHaveLength(1)
  faults[2] = { node: { copies: { singles: 0 } } }
  expect(answers(2)).toEqual(Array(3).fill('serving true'))
})

describe('health - a sick machine', () => {
  const OPEN = sparing({ b: undefined, c: undefined })
  const SLOW = { disk: 'slow' } as const
  const TESTED = { isSilent: false, handshakeFailure: undefined, isTested: true }
  const problemsOf = ({ view }: Health, hub: number) =>
    view.members[hub]!.problems.map(({ cause, remedy }) => `${cause}: ${remedy}`).join('\n')

  test.each<[string, Faults[], boolean]>([
    ['its disk is slow', [{ ...OPEN, ...SLOW }], true],
    ['its disk hangs', [{ ...OPEN, disk: 'stuck' }], true],
    ['only the last hub in the election is slow, too', [{ ...OPEN, ...SLOW }, {}, SLOW], true],
    ['the next hub is slow, too', [{ ...OPEN, ...SLOW }, SLOW], false],
    ['the next hub has no quorum', [{ ...OPEN, ...SLOW }, FAULTS.quorum], false],
    ['the next hub lacks the store', [{ ...OPEN, ...SLOW }, FAULTS.storeDown], false],
    ['the next hub is down', [{ ...OPEN, ...SLOW }, { isDown: true }], false],
    ['the next hub cannot be reached', [{ ...sparing({ b: 'no answer' }), ...SLOW }], false],
    ['its disk is nearly full', [{ ...OPEN, ...FAULTS.lowDisk }], false],
    ['only a follower is slow', [OPEN, SLOW], false],
  ])('whether the leader resigns if %s', (_, sick, resigns) => {
    const { pass, faults, resignations } = hubs()
    faults.push(...sick)
    expect(pass(20).map(({ view }) => view.survivesLoss)).toEqual([false, false, false])
    expect(resignations).toEqual(resigns ? [6] : [])
  })

  test.each<[Faults, RegExp]>([
    [SLOW, /disk is slow.*a faster disk/],
    [{ disk: 'stuck' }, /disk hangs.*kernel's log/],
    [{ server: { ...TESTED, isSilent: true } }, /may be frozen.*restarts it/],
    [{ server: { ...TESTED, handshakeFailure: 'bad key' } }, /fails a TLS handshake.*bad key.*reload/],
    [{ sees: { b: { handshakeFailure: 'bad key' } } }, /server of the hub b fails a TLS handshake/],
    [{ sees: { b: { failure: 'no such name', isUnresolved: true } } }, /no such name: add that name/],
  ])('every hub shows the risk of %j', (fault, text) => {
    const { pass, faults } = hubs()
    faults.push({}, {}, fault)
    const healths = pass(13)
    for (const { view } of healths) expect(view.survivesLoss).toBe(false)
    expect(problemsOf(healths[0]!, 2)).toMatch(text)
  })

  test.each<[Faults]>([
    [{ server: { ...TESTED, isTested: false } }],
    [{ sees: { b: { isUntested: true } } }],
  ])('the answer is no until the first handshake: %j', fault => {
    const { pass, faults } = hubs(3, [fault])
    expect(pass(2)[0]!.view.survivesLoss).toBe(false)
    faults[0] = { server: TESTED }
    expect(pass(2)[0]!.view.survivesLoss).toBe(true)
  })

  test.each<[Faults]>([[{ isDown: true }], [{ phase: 'starting' }]])(
    'the cause of a failed start comes first: %j',
    fault => {
      const lastFailure = { cause: 'its log is damaged', remedy: 'empty its folder' }
      const [health] = hubs(3, [{ sees: { c: { lastFailure } } }, {}, fault]).pass(1)
      expect(problemsOf(health!, 2)).toMatch(
        /^the hub has exited with an error: its log is damaged: empty its/,
      )
    },
  )
})
