// @module-tag ci

import { describe, expect, test } from 'vitest'
import { UnrecoverableError } from '../../src/base/tasks/unrecoverable-error.ts'
import { FlowScene } from '../support/queues/flow-scene.ts'

const NAMES = ['a', 'b', 'c', 'd']
const countsOf = (runs: string[]) =>
  Object.fromEntries([...new Set(runs)].map(name => [name, runs.filter(each => each === name).length]))

/** Each shape runs `call` once for each name, and catches nothing. */
const SHAPES = {
  'p-limit(1)': call => Promise.all(NAMES.map(limited(1, call))),
  'p-limit(2)': call => Promise.all(NAMES.map(limited(2, call))),
  'p-limit, awaited in order': async call => {
    const promises = NAMES.map(limited(2, call))
    for (const promise of promises) promise.catch(() => {})
    const values = []
    for (const promise of promises) values.push(await promise)
    return values
  },
  'p-limit, with a wrapped error': call =>
    Promise.all(NAMES.map(limited(1, call))).catch(cause => {
      throw new Error(cause.message, { cause })
    }),
  'a late await': async call => {
    const b = call('b')
    const [a, c, d] = [await call('a'), await call('c'), await call('d')]
    return [a, await b, c, d]
  },
  allSettled: async call => {
    const results = await Promise.allSettled(NAMES.map(name => call(name)))
    return results.map(result => {
      if (result.status === 'rejected') throw result.reason
      return result.value
    })
  },
}

/** Like the package p-limit: the next call begins when a call has ended, also with an error. */
function limited(concurrency: number, call) {
  const waiting: (() => void)[] = []
  let free = concurrency
  return async (name: string) => {
    if (--free < 0) await new Promise<void>(resolve => waiting.push(resolve))
    try {
      return await call(name)
    } finally {
      free++
      waiting.shift()?.()
    }
  }
}

describe.each(Object.entries(SHAPES))('flows - a failure under %s', (_, shape) => {
  test('is repeated by the next attempt, and nothing else is', async () => {
    await using scene = await FlowScene.start()
    Object.assign(scene.failures, { b: 2 })
    scene.durations['a'] = 100
    const task = await scene.add(({ step }) => shape(name => step(name, scene.work(name))), { attempts: 5 })
    expect(await scene.outcome(task)).toEqual(NAMES)
    expect(countsOf(scene.runs)).toEqual({ a: 1, b: 3, c: 1, d: 1 })
  })

  test.each(['step', 'child'])('is repeated by retry() of the next leader, for a %s', async kind => {
    await using scene = await FlowScene.start()
    scene.failures['b'] = 1
    for (const name of NAMES) scene.flows[name] = scene.work(name)
    const task = await scene.add(
      ({ step, spawn }) =>
        shape(name =>
          kind === 'step' ? step(name, scene.work(name)) : spawn(name, 'flow', name, { attempts: 1 }),
        ),
      { attempts: 1 },
    )
    expect(await scene.outcome(task)).toBe('dead: b has failed')
    expect((await scene.info(task)).error).not.toHaveProperty('causes')
    await scene.takeOver()
    expect(await scene.retry(task)).toEqual(NAMES)
    expect(countsOf(scene.runs)).toEqual({ a: 1, b: 2, c: 1, d: 1 })
  })
})

describe('flows - caught failures', () => {
  test('retry() finds the failure by its error if the attempt has named no causes, as in earlier releases', async () => {
    await using scene = await FlowScene.start()
    scene.failures['b'] = 1
    const task = await scene.add(
      ({ step }) =>
        SHAPES['p-limit(1)'](name => step(name, scene.work(name))).catch(({ message }) => {
          throw new Error(message)
        }),
      { attempts: 1 },
    )
    expect(await scene.outcome(task)).toBe('dead: b has failed')
    expect(await scene.retry(task)).toEqual(NAMES)
  })

  test('the failures inside the error of Promise.any are repeated', async () => {
    await using scene = await FlowScene.start()
    Object.assign(scene.failures, { a: 1, b: 9 })
    const task = await scene.add(
      ({ step }) => Promise.any(['a', 'b'].map(limited(1, name => step(name, scene.work(name))))),
      { attempts: 1 },
    )
    expect(await scene.outcome(task)).toMatch('dead: All promises')
    expect(await scene.retry(task)).toBe('a')
  })

  test('no attempt repeats a step that was compensated, but retry() does', async () => {
    await using scene = await FlowScene.start()
    Object.assign(scene.failures, { charge: 1, release: 1 })
    const task = await scene.add(async ({ step }) => {
      try {
        return await step('charge', scene.work('charge'))
      } catch (error) {
        await step('release', scene.work('release'))
        throw error
      }
    })
    expect(await scene.outcome(task)).toBe('dead: charge has failed')
    expect(scene.runs).toEqual(['charge', 'release', 'release'])
    expect(await scene.retry(task)).toBe('charge')
    expect(scene.runs.slice(3)).toEqual(['charge'])
  })

  test('a failure with a fallback stays, through attempts and retry()', async () => {
    await using scene = await FlowScene.start()
    Object.assign(scene.failures, { primary: 1, last: 2 })
    const task = await scene.add(
      async ({ step }) => {
        const source = await step('primary', scene.work('primary')).catch(() =>
          step('spare', scene.work('spare')),
        )
        await step('last', scene.work('last'))
        return source
      },
      { attempts: 2 },
    )
    expect(await scene.outcome(task)).toBe('dead: last has failed')
    expect(await scene.retry(task)).toBe('spare')
    expect(countsOf(scene.runs)).toEqual({ primary: 1, spare: 1, last: 3 })
  })

  test('a worker that dies during a compensation does not bring the failed step back', async () => {
    await using scene = await FlowScene.start()
    scene.failures['charge'] = 1
    scene.durations['release'] = 1_000
    const task = await scene.add(({ step }) =>
      step('charge', scene.work('charge')).catch(() => step('release', scene.work('release'))),
    )
    await scene.world.until(() => !scene.runs.includes('release') && 'no compensation')
    scene.world.kill([...scene.world.nodes].find(({ leader }) => leader === undefined)!)
    scene.addWorker()
    expect(await scene.outcome(task)).toBe('release')
    expect(scene.runs).toEqual(['charge', 'release', 'release'])
  })
})

describe('flows - races against a sleep', () => {
  const tooSlow = (): never => {
    throw new Error('too slow')
  }
  const RACES = {
    'a sleep that throws': (call, sleep) => Promise.race([call(), sleep('limit', 500).then(tooSlow)]),
    'a check of the winner': async (call, sleep) =>
      (await Promise.race([call(), sleep('limit', 500)])) ?? tooSlow(),
    'async functions': (call, sleep) =>
      Promise.race([(async () => await call())(), (async () => tooSlow(await sleep('limit', 500)))()]),
  }

  test.each(Object.entries(RACES))('each attempt gives a step the whole time, with %s', async (_, race) => {
    await using scene = await FlowScene.start()
    scene.durations['slow'] = 60_000
    const task = await scene.add(({ step, sleep }) => race(() => step('slow', scene.work('slow')), sleep), {
      attempts: 2,
    })
    expect(await scene.outcome(task)).toBe('dead: too slow')
    const { addedAtMs, endedAtMs } = await scene.info(task)
    expect([scene.runs.length, endedAtMs! - addedAtMs >= 1_000]).toEqual([2, true])
    scene.durations['slow'] = 400
    expect(await scene.retry(task)).toBe('slow')
  })

  test.each(Object.entries(RACES))(
    'only retry() starts a sleep again that has beaten a wait, with %s',
    async (_, race) => {
      await using scene = await FlowScene.start()
      const task = await scene.add(({ waitFor, sleep }) => race(() => waitFor('go'), sleep))
      expect(await scene.outcome(task)).toBe('dead: too slow')
      const { addedAtMs, endedAtMs } = await scene.info(task)
      expect(endedAtMs! - addedAtMs).toBeLessThan(1_000)
      await scene.send(task, 'go', 'late')
      expect(await scene.retry(task)).toBe('late')
    },
  )

  test('retry() recovers although the task has reported its timeout in a step', async () => {
    await using scene = await FlowScene.start()
    scene.durations['slow'] = 60_000
    const task = await scene.add(async ({ step, sleep }) => {
      const value = await Promise.race([step('slow', scene.work('slow')), sleep('limit', 500)])
      return value ?? tooSlow(await step('alert', scene.work('alert')))
    })
    expect(await scene.outcome(task)).toBe('dead: too slow')
    scene.durations['slow'] = 400
    expect(await scene.retry(task)).toBe('slow')
  })

  test('a step that has failed before the sleep gets the whole time again', async () => {
    await using scene = await FlowScene.start()
    scene.failures['a'] = 1
    const task = await scene.add(
      ({ step, sleep }) => RACES['a sleep that throws'](() => step('a', scene.work('a')), sleep),
      { attempts: 1 },
    )
    expect(await scene.outcome(task)).toBe('dead: a has failed')
    await scene.world.advance(1_000)
    expect(await scene.retry(task)).toBe('a')
  })

  test('a sleep that has beaten nothing stays', async () => {
    await using scene = await FlowScene.start()
    const task = await scene.add(async ({ sleep, waitFor }) => {
      await Promise.race([waitFor('never'), sleep('first', 100)])
      tooSlow(await sleep('embargo', 500))
    })
    await scene.outcome(task)
    const { steps } = await scene.info(task)
    await scene.retry(task)
    expect((await scene.info(task)).steps).toEqual(steps)
  })
})

describe('flows - limits of a step', () => {
  test('a backoff parks the task, and the count of runs outlives the leader and the worker', async () => {
    await using scene = await FlowScene.start()
    const { world } = scene
    scene.failures['a'] = 2
    const attempts = []
    const options = { attempts: 3, backoff: { delayMs: 20_000 } }
    const task = await scene.add(
      ({ step }) => step('a', ({ attempt }) => (attempts.push(attempt), scene.work('a')()), options),
      { attempts: 1 },
    )
    await world.advance(9_000)
    expect(await scene.info(task)).toMatchObject({
      state: 'parked',
      steps: [{ name: 'a', state: 'pending', attempts: 1, error: { message: 'a has failed' } }],
    })
    const { data } = await world.passing(world.zk.getData(world.layout.queues.head))
    expect(String(data)).toMatch(/^{"crc": "\w+","format":3,/)
    world.kill([...world.nodes].find(({ leader }) => leader === undefined)!)
    await scene.takeOver()
    scene.addWorker()
    expect([await scene.outcome(task), attempts]).toEqual(['a', [1, 2, 3]])
    const [step, ...others] = (await scene.info(task)).steps
    expect([step!.attempts, step!.error, others]).toEqual([3, undefined, []])
    expect(step!.endedAtMs! - step!.startedAtMs).toBeGreaterThanOrEqual(30_000)
  })

  test.each([
    [{ attempts: 1 }, 1],
    [{ attempts: 4 }, 4],
    [{ backoff: { delayMs: 50 } }, 3],
  ])('with %j, the task dies after %i runs, and retry() grants as many again', async (options, count) => {
    await using scene = await FlowScene.start()
    scene.failures['a'] = 2 * count - 1
    const task = await scene.add(({ step }) => step('a', scene.work('a'), options), { attempts: 5 })
    expect([await scene.outcome(task), scene.runs.length]).toEqual(['dead: a has failed', count])
    expect([await scene.retry(task), scene.runs.length]).toEqual(['a', 2 * count])
  })

  test('the task catches only the last error, and an UnrecoverableError is the last', async () => {
    await using scene = await FlowScene.start()
    const run = ({ attempt }) => {
      throw attempt < 2 ? new Error('again') : new UnrecoverableError(`run ${attempt}`)
    }
    const task = await scene.add(({ step }) =>
      step('a', run, { attempts: 9 }).catch(({ message }) => message),
    )
    expect(await scene.outcome(task)).toBe('run 2')
  })

  test.each([1, 5, 10, 15, 30, 200])('steps repeat beside a sibling of %i ms', async siblingMs => {
    await using scene = await FlowScene.start()
    Object.assign(scene.failures, { a: 4, b: 3 })
    scene.durations['c'] = siblingMs
    const options = { attempts: 5, backoff: { delayMs: 4 } }
    const task = await scene.add(({ step }) =>
      Promise.all(NAMES.map(name => step(name, scene.work(name), options))),
    )
    expect(await scene.outcome(task)).toEqual(NAMES)
    expect(countsOf(scene.runs)).toEqual({ a: 5, b: 4, c: 1, d: 1 })
  })

  test.each([
    [499, 'a', []],
    [501, "dead: the step 'a' ran for longer than 500 ms", ['STEP_TIMEOUT', 'STEP_TIMEOUT']],
  ])('with a timeoutMs of 500, a step of %i ms gives %s', async (ms, outcome, reasons) => {
    await using scene = await FlowScene.start()
    scene.durations['a'] = ms
    const seen = []
    const run = ({ signal }) => {
      signal.addEventListener('abort', () => seen.push(signal.reason.code))
      return scene.work('a')()
    }
    const task = await scene.add(({ step }) => step('a', run, { timeoutMs: 500 }), { attempts: 2 })
    expect([await scene.outcome(task), seen]).toEqual([outcome, reasons])
  })

  test('a step without limits gets no argument', async () => {
    await using scene = await FlowScene.start()
    const task = await scene.add(({ step }) => step('a', (page = 1) => page, { encoding: 'rich' }))
    expect(await scene.outcome(task)).toBe(1)
  })
})

describe('flows - families', () => {
  test.each([1, 2])(
    'a descendant at depth %i that has succeeded after its own retry does not run again',
    async depth => {
      await using scene = await FlowScene.start()
      scene.failures['leaf'] = 1
      const parentOf =
        flow =>
        ({ spawn }) =>
          spawn('child', 'flow', flow, { attempts: 1 })
      scene.flows = { leaf: scene.work('leaf'), middle: parentOf('leaf') }
      const task = await scene.add(parentOf(depth === 1 ? 'leaf' : 'middle'))
      expect(await scene.outcome(task)).toBe('dead: leaf has failed')
      const child = await scene.childOf(task, 'child')
      expect(await scene.retry(depth === 1 ? child : await scene.childOf(child, 'child'))).toBe('leaf')
      await scene.takeOver()
      expect([await scene.retry(task), scene.runs]).toEqual(['leaf', ['leaf', 'leaf']])
      expect((await scene.childOf(task, 'child')).id).toBe(child.id)
    },
  )

  test.each(['returned', 'died', 'been discarded'])(
    'cancel() reaches a descendant whose ancestors have %s, also under the next leader',
    async fate => {
      await using scene = await FlowScene.start()
      const leaves =
        flow =>
        async ({ spawn }) => {
          void spawn('child', 'flow', flow, { attempts: 1 })
          if (fate !== 'returned') throw new Error('failed')
          return null
        }
      scene.flows = { upper: leaves('lower'), lower: leaves('leaf'), leaf: ({ waitFor }) => waitFor('never') }
      const root = await scene.add(async ({ spawn, waitFor }) => {
        await spawn('child', 'flow', 'upper', { attempts: 1 }).catch(() => {})
        return waitFor('never')
      })
      await scene.world.advance(1_000)
      const upper = await scene.childOf(root, 'child')
      const lower = await scene.childOf(upper, 'child')
      const leaf = await scene.childOf(lower, 'child')
      if (fate === 'been discarded')
        for (const each of [lower, upper]) await scene.world.passing(each.discard())
      await scene.world.advance(2_500)
      await scene.takeOver()
      expect(await scene.world.passing(root.cancel())).toBe(true)
      expect(await scene.outcome(leaf)).toBe('TASK_CANCELLED')
    },
  )
})
