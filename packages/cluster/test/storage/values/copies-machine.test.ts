import { expect, test } from 'vitest'
import {
  ALONE_MS,
  CopiesMachine,
  LOOK_MS,
  SETTLE_MS,
  type CopiesEffect,
  type CopiesEvent,
} from '../../../src/storage/values/copies-machine.ts'

/** The hosts of a cluster, as the node that looks after the values of `here` sees them. */
class Scene {
  readonly machine = new CopiesMachine()
  /** The values of each other host, by node. */
  readonly others = new Map<string, Set<string>>()
  here: readonly string[] = []
  /** Whether the disks of the other hosts are full. */
  isFull = false
  nowMs = 0
  questions = 0
  copies: string[] = []

  /** Lets time pass, and executes all effects. */
  pass(ms: number): void {
    const endMs = this.nowMs + ms
    while ((this.machine.wakeAtMs ?? 0) <= endMs) {
      this.nowMs = this.machine.wakeAtMs ?? 0
      this.#step({ type: 'woke' })
    }
    this.nowMs = endMs
  }

  /** Reports that the nodes have changed. */
  change(): void {
    this.#step({ type: 'changed' })
  }

  #step(event: CopiesEvent): void {
    const effects = this.machine.step({ ...event, nowMs: this.nowMs })
    this.machine.validate()
    expect(effects.length).toBeLessThanOrEqual(1)
    for (const effect of effects) this.#step(this.#resultOf(effect))
  }

  #resultOf(effect: CopiesEffect): CopiesEvent {
    if (effect.type === 'list') return { type: 'listed', values: this.here, nodeIds: [...this.others.keys()] }
    if (effect.type === 'ask') {
      this.questions++
      return {
        type: 'answered',
        values: effect.values.filter(value => this.others.get(effect.nodeId)!.has(value)),
      }
    }
    this.copies.push(effect.value)
    const [nodeId] = this.others.keys()
    if (this.isFull) return { type: 'copied', nodeId: undefined }
    this.others.get(nodeId!)!.add(effect.value)
    return { type: 'copied', nodeId }
  }
}

test('copies - a value is copied only when the host with the other copy is gone for good', () => {
  const scene = new Scene()
  scene.here = ['a', 'b']
  scene.others.set('n1', new Set(['a'])).set('n2', new Set(['b']))
  scene.pass(2 * ALONE_MS)
  const n1 = scene.others.get('n1')!
  scene.others.delete('n1')
  scene.change()
  scene.pass(ALONE_MS)
  scene.others.set('n1', n1)
  scene.pass(2 * ALONE_MS)
  expect(scene.copies).toEqual([])
  scene.others.delete('n1')
  scene.change()
  scene.pass(SETTLE_MS + ALONE_MS)
  expect(scene.copies).toEqual(['a'])
  expect(scene.machine.inspect()).toEqual({ copied: 2, alone: 0 })
})

test('copies - no node is asked while every value has a known copy', () => {
  const scene = new Scene()
  scene.here = ['a', 'b']
  scene.others.set('n1', new Set(['a', 'b']))
  scene.pass(0)
  scene.pass(10 * LOOK_MS)
  expect(scene.questions).toBe(1)
})

test('copies - without another host there are none, and removed values are forgotten', () => {
  const scene = new Scene()
  scene.here = ['a', 'b']
  scene.pass(2 * ALONE_MS)
  expect(scene.copies).toEqual([])
  scene.here = ['b']
  scene.others.set('n1', new Set())
  scene.pass(LOOK_MS)
  expect(scene.copies).toEqual(['b'])
})

test('copies - a copy that fails is tried again later', () => {
  const scene = new Scene()
  scene.here = ['a', 'b']
  scene.others.set('n1', new Set())
  scene.isFull = true
  scene.pass(ALONE_MS)
  expect(scene.copies.toSorted()).toEqual(['a', 'b'])
  scene.pass(LOOK_MS - 1)
  expect(scene.copies).toHaveLength(2)
  scene.isFull = false
  scene.pass(ALONE_MS + LOOK_MS)
  expect(scene.copies.toSorted()).toEqual(['a', 'a', 'b', 'b'])
})

test('copies - a change in the middle of a round starts no second one, and is not forgotten', () => {
  const machine = new CopiesMachine()
  machine.step({ type: 'woke', nowMs: 0 })
  expect(machine.step({ type: 'changed', nowMs: 1 })).toEqual([])
  expect(machine.wakeAtMs).toBeUndefined()
  machine.step({ type: 'listed', values: [], nodeIds: [], nowMs: 2 })
  expect(machine.wakeAtMs).toBe(2 + SETTLE_MS)
})
