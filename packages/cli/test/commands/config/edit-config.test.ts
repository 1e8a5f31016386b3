import { ZooKeeper } from '@conclave/client'
import { Config } from '@conclave/recipes'
import { SimulatedServer } from '@conclave/testing'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { z } from 'zod'
import { editConfig } from '../../../src/commands/config/edit-config.ts'

const schema = z.record(z.string(), z.number())

let simulated: SimulatedServer
let config: Config
let unchecked: Config

beforeEach(async () => {
  simulated = await SimulatedServer.start()
  const { platform } = simulated.process()
  const zk = await ZooKeeper.connect(simulated.connectString, { platform })
  config = new Config<unknown>(zk, 'limits', { schema, author: 'ann' })
  unchecked = new Config(zk, 'limits', { author: 'bob' })
  await unchecked.set({ a: 1, b: 1 })
})
afterEach(() => simulated.close())

/** Edits with one function after the other. Returns the notes that the user has seen each time. */
async function edit(...steps: readonly ((text: string) => string | Promise<string>)[]): Promise<{
  readonly seen: readonly string[]
  readonly end: unknown
}> {
  const seen: string[] = []
  const end = await editConfig(config, unchecked, async (text, notes) => {
    const step = steps[seen.push(notes.join('\n')) - 1]
    if (step === undefined) throw new Error('the editor was opened once more than expected')
    return step(text)
  }).catch((error: unknown) => error)
  return { seen, end }
}

test('edit - the new text is stored, an unchanged one is not', async () => {
  expect(await edit(text => text.replace('"a": 1', '"a": 5'))).toMatchObject({
    end: { value: { a: 5, b: 1 } },
  })
  expect(await edit(text => text)).toEqual({ seen: [''], end: undefined })
})

test('edit - an invalid text comes back with the reason until it is right', async () => {
  const { seen, end } = await edit(
    () => '{ "a": 2',
    text => `${text}, "b": "many" }`,
    text => text.replace('"many"', '3'),
  )
  expect(seen).toEqual([
    '',
    expect.stringMatching(/^the text is not JSON/),
    expect.stringMatching(/^\/config\/limits is invalid: b/),
  ])
  expect(end).toMatchObject({ value: { a: 2, b: 3 }, author: 'ann' })
})

test('edit - an invalid text that the user leaves as it is ends with the reason', async () => {
  const { end } = await edit(
    () => 'nonsense',
    text => text,
  )
  expect(end).toMatchObject({ code: 'USAGE' })
  expect((await unchecked.get())!.value).toEqual({ a: 1, b: 1 })
})

test('edit - the user sees what somebody else has changed meanwhile, and both changes are stored', async () => {
  const { seen, end } = await edit(
    async text => {
      await unchecked.set({ a: 1, b: 2, c: 3 })
      return text.replace('"a": 1', '"a": 5')
    },
    text => text,
  )
  expect(seen[1]).toMatch(/changed .* meanwhile:\n0x\w+ .* bob\n {2}b: 1 -> 2\n {2}c: 3\n/)
  expect(end).toMatchObject({ value: { a: 5, b: 2, c: 3 } })
})

test('edit - an invalid value that is stored can be corrected', async () => {
  await unchecked.set({ a: 'many' })
  expect(await edit(text => text.replace('"many"', '2'))).toMatchObject({ end: { value: { a: 2 } } })
})
