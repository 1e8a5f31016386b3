import { ZooKeeper } from '@conclave/client'
import { Config, updateConfigInput } from '@conclave/recipes'
import { SimulatedServer } from '@conclave/testing'
import fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { updatedText } from '../../src/config/config-update.ts'

const seconds = z.number().transform(value => value * 1_000)
const number = fc.constantFrom('5', '1.0', '-0', '1E3', '9007199254740993')
const sibling = fc.oneof(
  fc.tuple(
    number,
    fc.constantFrom<z.ZodType>(
      seconds,
      z.number().transform(BigInt),
      z.number().transform(n => new Set([n])),
    ),
  ),
  fc.tuple(fc.json({ maxDepth: 2 }), fc.constant(z.unknown())),
)
const level = fc.record({
  sibling,
  unknown: number,
  name: fc.constantFrom('__proto__', '7', 'a\\",'),
  isArray: fc.boolean(),
})

test(
  'property - an update of one field, at any depth, changes no other character',
  { tags: ['ci'] },
  async () => {
    const levels = fc.array(level, { minLength: 1, maxLength: 4 })
    await fc.assert(
      fc.asyncProperty(levels, fc.boolean(), fc.boolean(), async (all, hasSchema, isInPlace) => {
        let texts = ['41', '42']
        let schema: z.ZodType = z.number()
        let change = (_value: unknown): unknown => 42
        for (const {
          sibling: [text, other],
          unknown,
          name,
          isArray,
        } of all) {
          texts = texts.map(x =>
            isArray ? `[ ${text}, ${x} ]` : `{\n"x" : ${x}, "${name}": ${unknown},"other":${text} }`,
          )
          schema = isArray
            ? z.tuple([other, schema])
            : z.object({ other, absent: seconds.default(3), x: schema })
          const [inner, key] = [change, isArray ? 1 : 'x']
          change = value => {
            const target = isInPlace
              ? (value as object)
              : isArray
                ? [...(value as [])]
                : { ...(value as object) }
            return Object.assign(target, { [key]: inner(Reflect.get(target, key)) })
          }
        }
        expect(await updatedText('/c', hasSchema ? schema : undefined, texts[0]!, change)).toBe(texts[1])
      }),
      { numRuns: 300 },
    )
  },
)

test('property - elements keep their text when others are removed or moved', async () => {
  const texts = [0, 1, 2, 3].map(id => `{"wait":${id}.0,"newer":${id}}`)
  await fc.assert(
    fc.asyncProperty(fc.shuffledSubarray([0, 1, 2, 3]), async order => {
      const updated = updatedText('/c', z.array(z.object({ wait: seconds })), `[${texts.join()}]`, all =>
        order.map(i => ({ ...all[i] })),
      )
      expect(await updated).toBe(`[${order.map(i => texts[i]).join()}]`)
    }),
  )
})

test('property - without a schema, the result of the function is stored', async () => {
  await fc.assert(
    fc.asyncProperty(fc.json(), fc.json(), async (stored, next) => {
      expect(JSON.parse(await updatedText('/c', undefined, stored, () => JSON.parse(next)))).toEqual(
        JSON.parse(next),
      )
    }),
  )
})

test.each<[string, z.ZodType, string, unknown]>([
  ['a computed field', z.object({ s: seconds }).transform(({ s }) => ({ ms: s })), '{"s":5}', { ms: 7 }],
  ['a filtered array', z.array(z.number()).transform(all => all.filter(n => n > 0)), '[0,1]', [1, 2]],
  ['numbers that read alike', z.unknown(), '[9007199254740992,9007199254740993]', [2 ** 53]],
])('update - it refuses %s', async (_name, schema, stored, next) => {
  await expect(updatedText('/c', schema, stored, () => next)).rejects.toThrow('cannot trace')
})

const converting = z.object({
  wait: seconds,
  other: seconds,
  absent: seconds.default(3_000),
  list: z.array(seconds),
  count: z.number(),
  capped: z.number().transform(n => Math.min(n, 10)),
  kelvin: z.number().transform(celsius => celsius + 273),
  url: z.string().transform(host => `https://${host}`),
})
const unconverted = { wait: 5, other: 0, list: [1], count: 2, capped: 9, kelvin: 20, url: 'a' }
type Edit = (value: z.output<typeof converting>) => unknown
const edited = (edit: Edit): Promise<string> =>
  updatedText('/c', converting, JSON.stringify(unconverted), value => (edit(value), value))

test.for<[string, Edit]>([
  ['a sum', v => (v.wait += 1_000)],
  ['a small difference', v => (v.wait -= 4_990)],
  ['a half', v => (v.wait /= 2)],
  ['a limited product', v => (v.wait = Math.min(2 * v.wait, 60_000))],
  ['a sum with zero', v => (v.other += 1_000)],
  ['a copy of another field', v => (v.other = v.wait)],
  ['a sum with a default', v => (v.absent += 1_000)],
  ['a new element', v => v.list.push(2 * v.list[0]!)],
  ['a sum with an offset', v => v.kelvin++],
  ['a longer text', v => (v.url += '/path')],
])('a converted field - refuses %s in the unit of the output', async ([, edit]) => {
  await expect(edited(edit)).rejects.toThrow('would convert it again')
})

test.for<[object, Edit]>([
  [{ wait: 6 }, v => (v.wait = 6)],
  [{ wait: 6_000 }, v => (v.wait = 6_000)],
  [{ wait: 6 }, v => (v.wait = v.wait / 1_000 + 1)],
  [{ wait: 50 }, v => (v.wait = Math.round(v.wait / 1_000) * 10)],
  [{ wait: 9 }, v => v.wait === 5_000 && (v.wait = 9)],
  [{ wait: 9 }, v => (v.wait = v.wait > 5_000 ? 900 : 9)],
  [{ wait: 4 }, v => (v.wait = 2 * v.count)],
  [{ capped: 14 }, v => (v.capped += 5)],
  [{ kelvin: 21 }, v => (v.kelvin -= 272)],
  [{ url: 'b' }, v => (v.url = 'b')],
])('a converted field - stores the input %j', async ([changed, edit]) => {
  expect(JSON.parse(await edited(edit))).toEqual({ ...unconverted, ...changed })
})

test('update, edit and rollback keep digits, and a watch survives a modified value', async () => {
  const simulated = await SimulatedServer.start()
  onTestFinished(() => simulated.close())
  const zk = await ZooKeeper.connect(simulated.connectString, { platform: simulated.process().platform })
  const text = (n: number): string => `{"id":9007199254740993,"ratio":1.0,"n":${n}}`
  const stored = async (): Promise<string> => String((await zk.getData('/c')).data)
  await zk.create('/c', text(1))
  const config = new Config<{ n: number }>(zk, '/c')
  const { value, version } = await config.update(old => Object.assign(old!, { n: 2 }))
  expect(await stored()).toBe(text(2))
  await config.set({ ...value, n: 3 }, { expectedVersion: version })
  expect(await stored()).toBe(text(3))
  await config.rollback()
  expect(await stored()).toBe(text(2))
  await using watch = await config.watch()
  watch.current!.value.n = 9
  expect(watch.current!.value.n).toBe(2)
  const typed = new Config(zk, '/c', { schema: z.object({ n: seconds }) })
  await updateConfigInput(typed, json => ({ ...(json as object), n: 2_000 }), {})
  expect(await stored()).toBe(text(2_000))
})
