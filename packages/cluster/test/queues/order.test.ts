import { describe, expect, test } from 'vitest'
import { withApplications } from '../support/applications.ts'
import { LeaderRig, type NewTask } from '../support/leader-rig.ts'
import { startScene, warmUp } from '../support/queues/scene.ts'
import { between, choose, forEachSeed } from '../support/seeds.ts'

const upTo = (count: number): number[] => [...new Array<number>(count).keys()]
const named = (names: string, more: NewTask = {}): NewTask[] =>
  names.split('').map(task => ({ task, ...more }))

describe('the order across names', () => {
  test.for([
    [false, 20],
    [true, 1],
  ] as const)('with namesTakeTurns %s, a last task of another name is number %i', ([namesTakeTurns, at]) => {
    const rig = new LeaderRig()
    rig.configure({ namesTakeTurns })
    rig.add(named(`${'a'.repeat(20)}b`))
    rig.link('w')
    expect(rig.drain().indexOf(20)).toBe(at)
  })

  test('is that of one name, with any keys, delays, failures, limits and leaders', { tags: ['ci'] }, () => {
    forEachSeed(random => {
      const tasks = upTo(16).map(() =>
        choose<NewTask>(random, [
          {},
          {},
          { key: 'x' },
          { key: 'y' },
          { orderKey: 'o' },
          { orderKey: 'p' },
          { delayMs: 30 },
        ]),
      )
      const limits = choose(random, [{}, { concurrency: 2 }, { keyConcurrency: 1 }])
      const [slots, takesOver, failing] = [between(random, 1, 3), random() < 0.3, between(random, 0, 9)]
      const run = (all: NewTask[]): number[] => {
        const rig = new LeaderRig()
        rig.configure(limits)
        rig.add(all.slice(0, 10))
        if (takesOver) rig.takeOver()
        rig.link('w', { slots })
        for (let step = 0; step < 20; step++) {
          if (rig.running.length > 0) rig.end(step === failing ? 'failed' : 'succeeded')
          if (step < 6) rig.add([all[10 + step]!])
          rig.tick(10)
        }
        return rig.drain()
      }
      const kinds = [...named('abc'), { timeoutMs: 500 }]
      expect(run(tasks.map(task => ({ ...task, ...choose(random, kinds) })))).toEqual(run(tasks))
    })
  })

  test('a name holds up only the workers that have it', () => {
    const rig = new LeaderRig()
    rig.add(named('caaabb'))
    rig.link('first', { tasks: ['a', 'b'] })
    rig.link('second', { tasks: ['b'] })
    expect(rig.running.map(({ number }) => number)).toEqual([1, 4])
  })

  test.for<[string, NewTask]>([
    ['key', { key: 'y' }],
    ['queue', { queue: 'other' }],
  ])('starts on one worker do not use up the turns of a %s on another', ([, rival]) => {
    const rig = new LeaderRig()
    rig.add([...named('b'.repeat(5) + 'a'.repeat(30), { key: 'x' }), ...named('b'.repeat(30), rival)])
    for (const task of ['a', 'b']) rig.link(task, { tasks: [task] })
    for (let count = 0; count < 24; count++) rig.end()
    expect(rig.started.filter(({ number }) => number < 5)).toHaveLength(5)
  })

  test('a queue with three names gets as many turns as a queue with one', () => {
    const rig = new LeaderRig()
    rig.add([...named('abcabc'), ...named('aaa', { queue: 'other' })])
    rig.link('w')
    expect(rig.drain()).toEqual([0, 6, 1, 7, 2, 8, 3, 4, 5])
  })

  test('costs one message for each name', () => {
    const rig = new LeaderRig()
    rig.link('w')
    rig.add(named('abc'.repeat(100)))
    rig.drain(0.01)
    rig.add(named('abc'.repeat(300)))
    expect(rig.running).toHaveLength(900)
    expect(new Set(rig.running.map(({ assignment }) => assignment)).size).toBe(3)
  })

  test.for(['a recall', 'a new worker', 'a death', 'a takeover'])(
    'holds for held tasks after %s',
    { tags: ['ci'] },
    async event => {
      await using scene = await startScene(0, {})
      const { world, producer } = scene
      world.addNode(1, { only: 'leads' })
      const worker = world.addNode(1, { only: 'works' })
      for (const task of ['work', 'other']) await warmUp(scene, { task })
      const long = producer.add({ runMs: 5_000 })
      const adds = upTo(60).map(at => producer.add({ runMs: 0, task: at % 3 === 0 ? 'other' : 'work' }))
      await world.advance(20)
      expect(world.leader!.leader!.queues!.machine.held.existIn(undefined)).toBe(true)
      if (event === 'a death') world.kill(worker)
      if (event === 'a takeover') world.kill(world.leader!)
      if (event !== 'a recall') world.addNode(1, { only: event === 'a takeover' ? 'leads' : 'works' })
      await scene.untilOver(long, ...adds)
      const begun = world.history.runs
        .map(({ serial }) => serial)
        .filter(serial => serial > long.script.serial)
      expect(begun).toEqual(adds.map(({ script }) => script.serial))
    },
  )

  test.for([false, true])(
    'holds for tasks from the store, with a takeover: %s',
    { tags: ['ci'] },
    async takesOver => {
      const shelves = { ledgerBytes: 2_000, frontBytes: 400, shelfBytes: 800, soonMs: 60_000 }
      await using scene = await startScene(0, {
        foldLimits: { commits: 20, bytes: 1e6, ageMs: 600_000, shelves },
      })
      const { world, producer } = scene
      world.addNode(1, { only: 'leads' })
      await world.openStore()
      for (let count = 0; count < 20; count++) producer.add({ task: 'unknown' })
      const adds = upTo(120).map(at =>
        producer.add({ runMs: 0, task: at === 119 ? 'flow' : at % 7 < 2 ? 'other' : 'work' }),
      )
      await world.advance(10_000)
      expect(world.auditor.ledger.shelves.byKind.size).toBe(3)
      if (takesOver) world.kill(world.leader!)
      world.addNode(1)
      await scene.untilOver(...adds)
      expect(world.history.runs.map(({ serial }) => serial)).toEqual(adds.map(({ script }) => script.serial))
    },
  )

  test.for([1, 8])(
    'holds in a worker with a concurrency of %i, and each task gets its own handler',
    concurrency =>
      withApplications(async ({ connect }) => {
        const { queue, work } = await connect('app')
        const begun: string[] = []
        const handlerOf = (name: string) => (at: number) => void begun.push(`${name}${at}`)
        const tasks = upTo(200).map(input => ({
          task: input % 3 === 0 ? 'a' : 'b',
          input,
          attempts: input === 150 ? 1 : 3,
        }))
        await work({ a: handlerOf('a'), b: handlerOf('b') }, { concurrency })
        await queue.addMany(tasks)
        await queue.drained()
        expect(begun).toEqual(tasks.map(({ task, input }) => `${task}${input}`))
      }),
  )
})
