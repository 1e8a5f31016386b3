import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { assert, MachineRunner, type Machine } from '@conclave/core'

type Event =
  | { readonly type: 'add'; readonly amount: number; readonly secret?: string }
  | { readonly type: 'wakeAt'; readonly atMs: number }
  | { readonly type: 'woke' }

/** Adds amounts that are not negative, and reports each sum. */
class Adder implements Machine<Event, number> {
  wakeAtMs: number | undefined
  sum = 0
  readonly handled: string[] = []

  step(event: Event & { readonly nowMs: number }): readonly number[] {
    this.handled.push(`${event.nowMs} ${event.type}`)
    this.wakeAtMs = event.type === 'wakeAt' ? event.atMs : undefined
    if (event.type !== 'add') return []
    assert(event.amount >= 0, 'an amount is negative')
    this.sum += event.amount
    return [this.sum, -this.sum]
  }

  validate(): void {}

  inspect(): number {
    return this.sum
  }
}

function start(run: (effect: number, runner: MachineRunner<Event, number>) => void = () => {}): {
  machine: Adder
  clock: VirtualClock
  runner: MachineRunner<Event, number>
} {
  const machine = new Adder()
  const clock = new VirtualClock()
  const runner: MachineRunner<Event, number> = new MachineRunner(machine, clock, {
    run: effect => run(effect, runner),
    wakeEvent: () => ({ type: 'woke' }),
  })
  return { machine, clock, runner }
}

test('effects - an event that an effect causes waits for the other effects', () => {
  const effects: number[] = []
  const { runner } = start((effect, self) => {
    if (effect === 1) self.step({ type: 'add', amount: 10 })
    effects.push(effect)
  })
  runner.step({ type: 'add', amount: 1 })
  expect(effects).toEqual([1, -1, 11, -11])
})

test('effects - the machine goes on after an effect that throws', () => {
  const { machine, runner } = start(effect => {
    if (effect === 1) throw new Error('the effect failed')
  })
  expect(() => runner.step({ type: 'add', amount: 1 })).toThrow('the effect failed')
  runner.step({ type: 'add', amount: 1 })
  expect(machine.sum).toBe(2)
})

test('time - the machine is woken once, at the time that it asked for last', async () => {
  const { machine, clock, runner } = start()
  runner.step({ type: 'wakeAt', atMs: 1_500 })
  runner.step({ type: 'wakeAt', atMs: 1_700 })
  await clock.advance(10_000)
  expect(machine.handled).toEqual(['1000 wakeAt', '1000 wakeAt', '1700 woke'])
})

test('close - the machine gets no more events', async () => {
  const { machine, clock, runner } = start((_, self) => self.close())
  runner.step({ type: 'wakeAt', atMs: 1_500 })
  runner.step({ type: 'add', amount: 1 })
  runner.step({ type: 'add', amount: 1 })
  await clock.advance(10_000)
  expect([machine.sum, clock.timers]).toEqual([1, 0])
})

test('assertions - a failure reports the last events, but no texts', () => {
  const { runner } = start()
  for (let amount = 1; amount <= 30; amount++) runner.step({ type: 'add', amount, secret: 'hidden' })
  const fail = (): void => runner.step({ type: 'add', amount: -1, secret: 'hidden' })
  expect(fail).toThrow(/^an amount is negative. Last events: (1000 add, ){19}1000 add amount=-1$/)
})
