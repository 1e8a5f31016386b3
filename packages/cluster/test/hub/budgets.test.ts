import { readdirSync } from 'node:fs'
import { nodeDisk } from '@conclave/core'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { inputLines } from '../../src/hub/service/input-lines.ts'
import { RequestBudget } from '../../src/hub/service/request-budget.ts'
import { Spool } from '../../src/hub/service/spool.ts'
import { ValueLanes } from '../../src/hub/service/value-lanes.ts'
import { concat } from '../../src/storage/values/stored-values.ts'

const KIB = 1024
const MIB = 1024 * KIB
const { signal } = new AbortController()
const isAdmitted = (turn: Promise<unknown> | undefined) =>
  Promise.race([turn!.then(() => true), nodeDisk.list('.').then(() => false)])

test('request budget - medium requests wait, and small ones never do', async () => {
  const budget = new RequestBudget(512 * KIB)
  const [first] = await Promise.all([
    budget.admit(256 * KIB, { signal }),
    budget.admit(256 * KIB, { signal }),
  ])
  expect(budget.admit(4 * KIB, { signal })).toBeUndefined()
  const third = budget.admit(4 * KIB + 1, { signal })
  expect(await isAdmitted(third)).toBe(false)
  first![Symbol.dispose]()
  await third
})

test('request budget - large requests wait in order, and hold up no medium one', async () => {
  const budget = new RequestBudget(3 * MIB)
  const givingUp = new AbortController()
  const first = await budget.admit(2 * MIB, { signal })
  const heavy = budget.admit(2 * MIB, givingUp)
  const light = budget.admit(MIB, { signal })
  const giant = budget.admit(9 * MIB, { signal })
  await budget.admit(256 * KIB, { signal })
  expect(await isAdmitted(light)).toBe(false)
  givingUp.abort(new Error('gone'))
  await expect(heavy).rejects.toThrow('gone')
  ;(await light)![Symbol.dispose]()
  expect(await isAdmitted(giant)).toBe(false)
  first![Symbol.dispose]()
  await giant
})

test('request budget - at most 200 requests wait, and hold up no request that fits', async () => {
  const budget = new RequestBudget(MIB)
  await budget.admit(MIB, { signal })
  const waiting = Array.from({ length: 200 }, () => budget.admit(MIB, new AbortController()))
  expect(await isAdmitted(waiting.at(-1))).toBe(false)
  await expect(budget.admit(MIB, { signal })).rejects.toMatchObject({ code: 'OVERLOADED' })
  await budget.admit(256 * KIB, { signal })
})

test('request budget - a large result counts until its request ends', async () => {
  const budget = new RequestBudget(MIB)
  const [first, second] = [new AbortController(), new AbortController()]
  await budget.admitResult(MIB, first.signal)
  const [givenUp, last] = [budget.admitResult(1, second.signal), budget.admitResult(1, signal)]
  second.abort()
  await givenUp
  expect(await isAdmitted(last)).toBe(false)
  first.abort()
  await last
})

test('value lanes - no value waits for a much larger one', async () => {
  const lanes = new ValueLanes()
  const started: number[] = []
  for (const bytes of [500 * MIB, 32 * MIB + 1, 32 * MIB, 4 * MIB + 1, 4 * MIB, 1, 2])
    void lanes.run(bytes, signal, () => (started.push(bytes), new Promise(() => {})))
  expect(started).toEqual([500 * MIB, 32 * MIB, 4 * MIB, 1])
})

test.each([70_001, 512 * KIB])(
  'inputs of a job - large ones pass the spool, in chunks of %i bytes',
  async size => {
    await using folder = temporaryFolder()
    const lines = ['"ä"', 'ö'.repeat(MIB), 'x'.repeat(2 * MIB), '1', 'ü'.repeat(100_000), '2']
    const bytes = Buffer.from(`${lines.join('\n')}\n`)
    async function* chunks() {
      for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
    }
    let largest = 0
    const checkBytes = (checked: number) => void (largest = Math.max(largest, checked))
    const parts = { spool: await Spool.open(nodeDisk, folder.path), checkBytes, writing: new ValueLanes() }
    const read: [boolean, string][] = []
    for await (const line of inputLines(chunks(), parts, signal))
      read.push(typeof line === 'string' ? [false, line] : [true, String(await concat(line.chunks()))])
    expect(read.map(([isSpooled]) => isSpooled)).toEqual([false, true, true, false, false, false])
    expect(read.every(([, text], index) => text === lines[index])).toBe(true)
    expect([largest, readdirSync(folder.path)]).toEqual([2 * MIB, []])
  },
)
