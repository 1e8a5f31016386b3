import { describe, expect, test } from 'vitest'
import { ReplayMachine } from '../../src/run/steps/replay-machine.ts'
import { Replay } from '../../src/run/steps/replay.ts'
import { EventTimeoutError } from '../../src/base/tasks/step-errors.ts'
import { describeThrown, failureOf } from '../../src/base/tasks/task-error.ts'

const entry = (kind, name, order?, value: unknown = name, status = 'succeeded') => ({
  kind,
  name,
  subject: { child: 'work', event: name }[kind],
  after: 0,
  startedAtMs: 0,
  end: order === undefined ? undefined : { status, value: JSON.stringify(value), atMs: 0, order },
})
const failed = (kind, name, order, error = { name: 'Error', message: name }) =>
  entry(kind, name, order, error, 'failed')
const never = () => expect.unreachable('this code must not run')
const nextTurn = () => new Promise(resolve => setImmediate(resolve))

/** One attempt, whose leader is the test. */
class Attempt {
  readonly sent = []
  ending
  readonly replay: Replay
  needsTurn = false
  #ends: number

  constructor(task, journal = [], values?) {
    this.replay = new Replay({
      values,
      queue: 'q',
      nowMs: () => 0,
      requestTurn: () => void (this.needsTurn = true),
      send: requests => void this.sent.push(requests),
      end: ({ end, json }) => {
        expect(this.ending).toBeUndefined()
        this.ending = { end, value: JSON.parse(json) }
      },
      nameOf: () => undefined,
      runStep: (_name, run) => run(),
      currentStep: () => undefined,
    })
    this.#ends = journal.filter(({ end }) => end).length
    this.replay.onRecorded(journal)
    void (async () => task(this.replay.functions))().then(
      value => this.replay.finish({ end: 'succeeded', json: JSON.stringify(value ?? null) }),
      error => this.replay.finish(failureOf(describeThrown(error)), error),
    )
  }

  get names(): string[][] {
    return this.sent.map(({ requests }) => requests.map(({ name }) => name))
  }

  /** Runs until the attempt ends, or waits for the test. */
  async settle(): Promise<this> {
    for (await nextTurn(); this.needsTurn; await nextTurn()) {
      this.needsTurn = false
      this.replay.turn()
    }
    return this
  }

  /** Records the requests of the last message. */
  confirm(): Promise<this> {
    this.replay.onRecorded(
      this.sent.at(-1).requests.map(({ kind, name, status, value }, at) => ({
        ...entry(kind, name),
        end: kind === 'step' ? { status, value, atMs: 0, order: this.#ends + at } : undefined,
      })),
    )
    this.#ends += this.sent.at(-1).requests.filter(({ kind }) => kind === 'step').length
    return this.settle()
  }
}

const run = (task, journal?, values?) => new Attempt(task, journal, values).settle()

function gate() {
  let open
  return Object.assign(new Promise(resolve => (open = resolve)), { open })
}

describe('replay - steps', () => {
  test('a step returns its recorded form, once that is durable', async () => {
    const attempt = await run(async ({ step }) => typeof (await step('now', () => new Date(0))))
    expect([attempt.ending, attempt.names]).toEqual([undefined, [['now']]])
    expect((await attempt.confirm()).ending).toEqual({ end: 'succeeded', value: 'string' })
  })

  test('`undefined` and rich values survive, and the steps of a turn travel together', async () => {
    let values
    const attempt = await run(async ({ step }) => {
      values = await Promise.all([step('a', () => {}), step('b', async () => 1n, { encoding: 'rich' })])
    })
    await attempt.confirm()
    expect([values, attempt.names]).toEqual([[undefined, 1n], [['a', 'b']]])
  })

  test('a step that another attempt records while it runs is not sent, and returns that record', async () => {
    const slow = gate()
    const attempt = await run(async ({ step }) => [await step('a', () => slow), await step('b', () => 2)])
    attempt.replay.onRecorded([entry('step', 'a', 0, 'theirs')])
    slow.open('ours')
    await attempt.settle()
    attempt.replay.onRecorded([entry('step', 'b', 1, 2)])
    expect([(await attempt.settle()).ending?.value, attempt.names.flat()]).toEqual([['theirs', 2], ['b']])
  })

  test('a recorded step does not run', async () => {
    const attempt = await run(({ step }) => step('a', never), [entry('step', 'a', 0, 5)])
    expect([attempt.ending, attempt.sent]).toEqual([{ end: 'succeeded', value: 5 }, []])
  })

  test('an error has the same form in the first run and in a replay', async () => {
    class Declined extends Error {
      override name = 'Declined'
      status = 402
    }
    const errors = []
    const task = ({ step }) =>
      step('pay', () => {
        throw new Declined('no money', { cause: new AggregateError([new RangeError('limit')], 'bank') })
      }).catch(error => void errors.push(error))
    const { sent } = await (await run(task)).confirm()
    await run(task, [failed('step', 'pay', 0, JSON.parse(sent[0].requests[0].value))])
    expect(errors[0]).not.toBeInstanceOf(Declined)
    expect(errors[0]).toMatchObject({ name: 'Declined', message: 'no money', status: 402 })
    expect(errors[0].cause.errors[0]).toBeInstanceOf(RangeError)
    expect(describeThrown(errors[1])).toEqual(describeThrown(errors[0]))
  })

  test('a failed step lets its siblings finish, and nothing further begins', async () => {
    const slow = gate()
    const attempt = await run(({ step }) =>
      Promise.all([
        step('bad', () => Promise.reject(new Error('bad'))),
        step('slow', () => slow).then(never),
      ]),
    )
    expect((await attempt.confirm()).ending).toBeUndefined()
    slow.open()
    await (await attempt.settle()).confirm()
    expect([attempt.ending.end, attempt.names]).toEqual(['failed', [['bad'], ['slow']]])
  })

  test('an abort records no failure, and ends the attempt when its step has stopped', async () => {
    const stop = gate()
    const attempt = await run(({ step }) =>
      step('a', () => stop.then(() => Promise.reject(new Error('aborted')))),
    )
    attempt.replay.abort()
    expect((await attempt.settle()).ending).toBeUndefined()
    stop.open()
    expect([(await attempt.settle()).ending.end, attempt.sent]).toEqual(['returned', []])
  })
})

describe('replay - order', () => {
  test.each([
    ['a', 0, 1],
    ['b', 1, 0],
  ])('%s wins a race if it has ended first, however long its chain is', async (winner, a, b) => {
    const slowly = async promise => await promise
    const task = ({ waitFor }) => Promise.race([slowly(slowly(waitFor('a'))), waitFor('b')])
    const { ending } = await run(task, [entry('event', 'a', a), entry('event', 'b', b)])
    expect(ending.value).toBe(winner)
  })

  test('an end that the code no longer asks for holds up nothing', async () => {
    const { ending } = await run(
      ({ step }) => step('b', never),
      [entry('step', 'a', 0), entry('step', 'b', 1)],
    )
    expect(ending.value).toBe('b')
  })

  test('a request says how many ends the task had got', async () => {
    const task = async ({ step, sleep }) => sleep(await step('a', never), 1)
    const { ending } = await run(task, [entry('step', 'a', 0, 'b'), entry('child', 'other', 1)])
    expect(ending.value).toEqual({ seen: 2, requests: [{ kind: 'sleep', name: 'b', forMs: 1, after: 1 }] })
  })

  test('the machine delivers nothing behind a lost message, and each end once', () => {
    const machine = new ReplayMachine()
    const delivered: string[] = []
    const step = event => {
      for (const effect of machine.step(event)) if (effect.type === 'deliver') delivered.push(effect.name)
      machine.validate()
      if (machine.needsTurn) step({ type: 'turned' })
    }
    for (const name of ['a', 'b']) step({ type: 'called', call: { kind: 'sleep', name, forMs: 1 } })
    step({ type: 'recorded', entries: [entry('sleep', 'a', 1)] })
    expect(delivered).toEqual([])
    step({ type: 'recorded', entries: [entry('sleep', 'a', 1), entry('sleep', 'b', 0)] })
    step({ type: 'recorded', entries: [entry('sleep', 'b'), entry('sleep', 'a', 1)] })
    expect(delivered).toEqual(['b', 'a'])
  })
})

describe('replay - parking', () => {
  test('a task parks with its requests, and its code stays inert', async () => {
    const attempt = await run(({ spawn, waitFor }) =>
      Promise.race([spawn('a', 'work', 1), waitFor('b')]).finally(never),
    )
    const child = { name: 'a', child: { queue: 'q', task: 'work' }, input: '1' }
    const parked = { end: 'parked', value: { requests: [child, { event: 'b', timeoutMs: 30 * 86_400_000 }] } }
    expect(attempt.ending).toMatchObject(parked)
    attempt.replay.onRecorded([entry('child', 'a', 0)])
    attempt.replay.onRelinked()
    void attempt.replay.functions.step('late', never)
    expect((await attempt.settle()).sent).toEqual([])
  })

  test('a child that nobody awaits parks nothing, but must be confirmed', async () => {
    const attempt = await run(({ spawn }) => void spawn('a', 'work'))
    expect([attempt.ending, attempt.names]).toEqual([undefined, [['a']]])
    expect((await attempt.confirm()).ending.end).toBe('succeeded')
  })

  test('a running step delays the parking, and subscribes to the other entries', async () => {
    const slow = gate()
    const task = ({ step, sleep }) => Promise.all([sleep('a', 1), step('b', () => slow)])
    const attempt = await run(task, [entry('sleep', 'a')])
    attempt.replay.onRelinked()
    expect((await attempt.settle()).names).toEqual([[], []])
    slow.open()
    await (await attempt.settle()).confirm()
    expect(attempt.ending).toEqual({ end: 'parked', value: { seen: 1, requests: [] } })
  })

  test('a sleep resolves to undefined, also as the winner of a race', async () => {
    const task = async ({ sleep, waitFor }) => typeof (await Promise.race([waitFor('a'), sleep('b', 1)]))
    const attempt = await run(task, [entry('event', 'a'), entry('sleep', 'b', 0, null)])
    expect(attempt.ending).toEqual({ end: 'succeeded', value: 'undefined' })
  })

  test('a new link gets the unconfirmed requests again', async () => {
    const attempt = await run(async ({ step }) => step(await step('a', () => 'b'), () => 1))
    await attempt.confirm()
    attempt.replay.onRelinked()
    expect((await attempt.settle()).names).toEqual([['a'], ['b'], ['b']])
  })
})

describe('replay - errors', () => {
  const other = { ...entry('event', 'a'), subject: 'other' }
  test.each([
    ['DUPLICATE_STEP', "the name 'a' twice", ({ sleep }) => [sleep('a', 1), sleep('a', 1)], []],
    [
      'JOURNAL_MISMATCH',
      'a step in the code, but a sleep',
      ({ step }) => step('a', never),
      [entry('sleep', 'a')],
    ],
    [
      'JOURNAL_MISMATCH',
      "the task 'work' in the",
      ({ spawn }) => spawn('a', 'rest'),
      [entry('child', 'a', 0)],
    ],
    ['JOURNAL_MISMATCH', "the event 'other' in the", ({ waitFor }) => waitFor('a'), [other]],
    ['VALUE_ENCODING', "step('a').n is a bigint", ({ step }) => step('a', () => ({ n: 1n })), []],
  ])('%s with "%s" ends the task, even if it catches errors', async (code, text, task, journal) => {
    const { ending } = await run(functions => Promise.resolve(task(functions)).catch(() => 'caught'), journal)
    expect(ending).toMatchObject({
      end: 'unrecoverable',
      value: { code, message: expect.stringContaining(text) },
    })
  })

  test('the short and the full name of a task are no mismatch', async () => {
    const { ending } = await run(({ spawn }) => spawn('a', 'tasks#work'), [entry('child', 'a', 0)])
    expect(ending.end).toBe('succeeded')
  })

  test.each([
    ['failed', 'step', ({ step }) => step('a', never)],
    ['unrecoverable', 'child', ({ spawn }) => spawn('a', 'work')],
  ])('an attempt is %s if it throws the error of a %s', async (end, kind, task) => {
    expect((await run(task, [failed(kind, 'a', 0)])).ending.end).toBe(end)
  })

  test('a task can catch the timeout of an event by its class', async () => {
    const task = ({ waitFor }) => waitFor('a').catch(error => error instanceof EventTimeoutError)
    const { ending } = await run(task, [failed('event', 'a', 0, { name: 'EventTimeoutError', message: '' })])
    expect(ending.value).toBe(true)
  })

  test.each([
    ['the name of a step must be', ({ step }) => step(never)],
    ["the step 'a' needs a function", ({ step }) => step('a', Promise.resolve())],
    ['it must be json or rich', ({ step }) => step('a', never, { encoding: 'xml' })],
    ["step has no option 'tries'", ({ step }) => step('a', never, { encoding: 'rich', tries: 2 })],
    ['cannot be the name of a task', ({ spawn }) => spawn('a')],
    ["'never', because no task module exports it", ({ spawn }) => spawn('a', never)],
    ['spawn takes no dedupKey', ({ spawn }) => spawn('a', 'work', 1, { dedupKey: 'k' })],
    ['cannot be the name of a queue', ({ spawn }) => spawn('a', 'work', 1, { queue: 'a/b' })],
    ['a finite number of milliseconds, not 1d', ({ sleep }) => sleep('a', '1d')],
    ['a finite number of milliseconds, not Infinity', ({ waitFor }) => waitFor('a', { timeoutMs: Infinity })],
    ['timeoutMs', ({ waitFor }) => waitFor('a', { timeout: 1 })],
  ])('a wrong call is refused with "%s"', async (text, task) => {
    const { ending } = await run(task)
    expect(ending.value).toMatchObject({ name: 'UsageError', message: expect.stringContaining(text) })
  })
})

describe('replay - large values', () => {
  const REFERENCE = ' {"owner":"queues/result-1"}'
  const LARGE = 'x'.repeat(300_000)
  const stored = (kind, name, order) => ({
    ...entry(kind, name),
    end: { status: 'succeeded', value: REFERENCE, atMs: 0, order },
  })

  test('a large value keeps its place in a race, and the task does not park while it loads', async () => {
    const loading = gate()
    const attempt = await run(
      ({ spawn, waitFor }) => Promise.race([waitFor('open'), spawn('small', 'work'), spawn('large', 'work')]),
      [entry('event', 'open'), entry('child', 'small', 1), stored('child', 'large', 0)],
      { load: () => loading },
    )
    expect(attempt.ending).toBeUndefined()
    loading.open('"loaded"')
    expect((await attempt.settle()).ending).toEqual({ end: 'succeeded', value: 'loaded' })
  })

  test('a child does not overtake a large input, and the task does not end before both are added', async () => {
    const storing = gate()
    const attempt = await run(
      ({ spawn }) => void [spawn('large', 'work', LARGE), spawn('small', 'work', 1)],
      [],
      { store: () => storing },
    )
    expect([attempt.sent, attempt.ending]).toEqual([[], undefined])
    storing.open(REFERENCE)
    expect((await attempt.settle()).sent[0].requests).toMatchObject([
      { name: 'large', input: REFERENCE, placing: { inputOwner: 'queues/result-1' } },
      { name: 'small', input: '1' },
    ])
    expect((await attempt.confirm()).ending.end).toBe('succeeded')
  })

  test.each([
    ['of a step cannot be stored', ({ step }) => step('a', () => LARGE), []],
    [
      'of an input cannot be stored',
      ({ spawn }) => Promise.all([spawn('a', 'work', LARGE), spawn('b', 'work')]),
      [],
    ],
    ['cannot be loaded', ({ step }) => step('a', never), [stored('step', 'a', 0)]],
  ])('if the value %s, the attempt fails, and the task cannot catch that', async (_, task, journal) => {
    const fail = () => Promise.reject(new Error('the disk has failed'))
    const attempt = await run(functions => task(functions).catch(() => 'caught'), journal, {
      store: fail,
      load: fail,
    })
    expect(attempt.sent.flatMap(({ requests }) => requests)).toEqual([])
    expect(attempt.ending).toMatchObject({
      end: 'failed',
      value: { message: expect.stringContaining('is not available: the disk has failed') },
    })
  })
})
