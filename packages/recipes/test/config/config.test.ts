import { BadVersionError, ConnectionLossError, ZooKeeper } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { Config, InvalidConfigError, listConfigs, type StandardSchemaV1 } from '@conclave/recipes'
import { settle, SimulatedServer, type LinkDirection, type SimulatedProcess } from '@conclave/testing'
import { type } from 'arktype'
import * as v from 'valibot'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { z } from 'zod'

interface Limits {
  readonly maxUsers: number
}

const schema = z.object({ maxUsers: z.number() })

let simulated: SimulatedServer
let process: SimulatedProcess
let zk: ZooKeeper
let ann: Config<Limits>

const connect = (): Promise<ZooKeeper> =>
  ZooKeeper.connect(simulated.connectString, { platform: simulated.process().platform })

beforeEach(async () => {
  simulated = await SimulatedServer.start()
  process = simulated.process()
  zk = await ZooKeeper.connect(simulated.connectString, { platform: process.platform })
  ann = new Config(zk, 'app/limits', { schema, author: 'ann' })
})

afterEach(async () => {
  process.heal()
  await simulated.close()
})

/** Lets virtual time pass until the promise has settled. */
async function soon<T>(promise: Promise<T>): Promise<T> {
  let isSettled = false
  const settled = (): boolean => (isSettled = true)
  promise.then(settled, settled)
  while (!isSettled) await simulated.clock.advance(50)
  return promise
}

const increment = (limits: Limits | null): Limits => ({ maxUsers: (limits?.maxUsers ?? 0) + 1 })

/** Runs `meanwhile` between the reads and the write of the next change. */
function beforeNextWrite(meanwhile: () => Promise<void>): void {
  const { multi } = zk
  zk.multi = async (...args) => {
    zk.multi = multi
    await meanwhile()
    return multi.apply(zk, args)
  }
}

/**
 * Loses the next write on its way to the server (`out`), or its reply (`in`), until the client gives the connection up. Runs
 * `meanwhile` before that.
 */
function loseNext(direction: LinkDirection, meanwhile: () => Promise<void> = () => Promise.resolve()): void {
  const { multi } = zk
  zk.multi = async (...args) => {
    zk.multi = multi
    process.hold(direction)
    const off = zk.on('state', () => {
      off()
      process.heal()
    })
    const reply = multi.apply(zk, args)
    await settle()
    await meanwhile()
    return reply
  }
}

async function purgeHistory(client: ZooKeeper): Promise<void> {
  const path = '/config-history/config/app/limits'
  for (const name of (await client.getChildren(path)).children) await client.delete(`${path}/${name}`)
  await client.delete(path)
}

const jsonAt = async (path: string): Promise<unknown> =>
  JSON.parse(String((await zk.getData(path)).data)) as unknown

describe('config - values', () => {
  test('set and get - the value is plain JSON in its znode, with its origin elsewhere', async () => {
    expect(await ann.get()).toBeNull()
    const stored = await ann.set({ maxUsers: 100 })
    expect(stored).toEqual({
      value: { maxUsers: 100 },
      version: (await zk.exists('/config/app/limits'))!.mzxid,
      author: 'ann',
      timeMs: simulated.clock.wallMs(),
    })
    expect(await ann.get()).toEqual(stored)
    expect(await jsonAt('/config/app/limits')).toEqual({ maxUsers: 100 })
    expect((await zk.getChildren('/config/app/limits')).children).toEqual([])
  })

  test('set - the same value again changes nothing', async () => {
    const stored = await ann.set({ maxUsers: 100 })
    expect(await new Config(zk, 'app/limits', { author: 'bob' }).set({ maxUsers: 100 })).toEqual(stored)
  })

  test('listConfigs - by name, without parents, and with a limit', async () => {
    await ann.set({ maxUsers: 100 })
    await new Config(zk, 'motd').set('hello')
    const { configs, isComplete } = await listConfigs(zk)
    expect([configs.map(({ name }) => name), isComplete]).toEqual([['app/limits', 'motd'], true])
    expect(configs[0]!.version).toBe((await ann.get())!.version)
    expect((await listConfigs(zk, { maxZnodes: 2 })).isComplete).toBe(false)
  })

  test('names - absolute paths name any znode, impossible ones are refused', () => {
    expect(new Config(zk, '/elsewhere/limits').path).toBe('/elsewhere/limits')
    for (const name of ['', '/', 'a//b', 'a/', '../x']) expect(() => new Config(zk, name)).toThrow(UsageError)
  })

  test.each<[string, StandardSchemaV1<Limits>]>([
    ['zod', schema],
    ['valibot', v.object({ maxUsers: v.number() })],
    ['ArkType', type({ maxUsers: 'number' })],
  ])('%s - a value that does not match is not stored, and the error names the field', async (_name, each) => {
    const config = new Config(zk, 'app/limits', { schema: each })
    const setting = config.set({ maxUsers: 'many' as never })
    await expect(setting).rejects.toThrow(/^\/config\/app\/limits is invalid: maxUsers\b.*number/)
    await expect(setting).rejects.toBeInstanceOf(InvalidConfigError)
    expect(await config.get()).toBeNull()
    expect((await config.set({ maxUsers: 1 })).value.maxUsers).toBe(1)
  })

  test.each([
    [undefined, /JSON has no undefined/],
    [{ id: 1n }, /BigInt/],
    [{ maxUsers: NaN }, /maxUsers/],
  ])('validation - it applies to what readers will parse: %s', async (value, message) => {
    await expect(ann.set(value as never)).rejects.toThrow(message)
  })

  test('transforming schema - the input is stored, readers get the output', async () => {
    const config = new Config(zk, 'start', {
      schema: z.object({ at: z.iso.datetime().transform(text => new Date(text)) }),
    })
    const { value } = await config.set({ at: '2026-01-02T03:04:05Z' })
    expect(value.at.getUTCFullYear()).toBe(2026)
    expect(await jsonAt('/config/start')).toEqual({ at: '2026-01-02T03:04:05Z' })
  })

  test('other programs - their values have no author, and must be valid', async () => {
    await ann.set({ maxUsers: 100 })
    await zk.setData('/config/app/limits', '{"maxUsers": 5}')
    expect(await ann.get()).toMatchObject({ value: { maxUsers: 5 }, author: undefined })
    for (const data of ['maxUsers: 5', '{"maxUsers": "5"}', Buffer.from([0xff, 0xfe])]) {
      await zk.setData('/config/app/limits', data)
      await expect(ann.get()).rejects.toBeInstanceOf(InvalidConfigError)
    }
  })

  test('delete - a configuration with others below it keeps its znode', async () => {
    const parent = new Config(zk, 'app')
    await ann.set({ maxUsers: 100 })
    await parent.set({ name: 'shop' })
    await parent.delete()
    expect(await parent.get()).toBeNull()
    expect(await ann.get()).not.toBeNull()
    await ann.delete()
    expect(await zk.exists('/config/app/limits')).toBeNull()
    await ann.delete()
  })

  test(
    'near 1 MB - a value is stored and replaced, and a larger one is refused',
    { tags: ['ci'] },
    async () => {
      const large = new Config<string>(zk, 'large')
      await large.set('a'.repeat(1_047_000))
      await large.set('b'.repeat(1_047_000))
      expect((await large.get())!.value[0]).toBe('b')
      await expect(large.set('c'.repeat(1_049_000))).rejects.toMatchObject({ code: 'REQUEST_TOO_LARGE' })
      expect((await large.rollback()).value[0]).toBe('a')
    },
  )
})

describe('config - writers', () => {
  test('expected version - a value that somebody else has changed is not replaced', async () => {
    const first = await ann.set({ maxUsers: 1 }, { expectedVersion: null })
    await ann.set({ maxUsers: 2 }, { expectedVersion: first.version })
    await expect(ann.set({ maxUsers: 3 }, { expectedVersion: first.version })).rejects.toBeInstanceOf(
      BadVersionError,
    )
    await expect(ann.set({ maxUsers: 3 }, { expectedVersion: null })).rejects.toBeInstanceOf(BadVersionError)
    // Deleted and created again, the znode has its old data version.
    await ann.delete()
    await ann.set({ maxUsers: 4 })
    await expect(ann.set({ maxUsers: 5 }, { expectedVersion: first.version })).rejects.toBeInstanceOf(
      BadVersionError,
    )
  })

  test('races - no update is lost', { tags: ['ci'] }, async () => {
    const writers = await Promise.all(
      Array.from({ length: 5 }, async () => new Config(await connect(), 'app/limits', { schema })),
    )
    await soon(
      Promise.all(writers.flatMap(writer => Array.from({ length: 5 }, () => writer.update(increment)))),
    )
    expect((await ann.get())!.value.maxUsers).toBe(25)
    expect(await ann.history()).toHaveLength(25)
  })

  test('race - a configuration that was deleted and created again is not the one that was read', async () => {
    const bob = new Config<Limits>(await connect(), 'app/limits')
    await ann.set({ maxUsers: 1 })
    beforeNextWrite(async () => {
      await bob.delete()
      await bob.set({ maxUsers: 10 })
    })
    expect((await soon(ann.update(limits => ({ maxUsers: limits!.maxUsers + 1 })))).value.maxUsers).toBe(11)
  })

  test('race - a reader gets the author of the value that it gets', async () => {
    const bob = new Config<Limits>(await connect(), 'app/limits', { author: 'bob' })
    await ann.set({ maxUsers: 1 })
    const { getData } = zk
    zk.getData = async (path, options) => {
      if (path !== ann.path) {
        zk.getData = getData
        await bob.set({ maxUsers: 2 })
      }
      return getData.call(zk, path, options)
    }
    expect(await ann.get()).toMatchObject({ value: { maxUsers: 2 }, author: 'bob' })
  })

  test('lost reply - the write counts once', async () => {
    loseNext('in')
    const written = await soon(ann.update(increment))
    expect(written).toEqual(await ann.get())
    expect(written.value.maxUsers).toBe(1)
    loseNext('in')
    await soon(ann.delete())
    expect(await ann.get()).toBeNull()
  })

  test('lost reply - the write counts once even if others have replaced the value meanwhile', async () => {
    const bob = new Config<Limits>(await connect(), 'app/limits')
    loseNext('in', async () => {
      await bob.update(increment)
      await bob.update(increment)
    })
    expect((await soon(ann.update(increment))).value.maxUsers).toBe(1)
    expect((await ann.get())!.value.maxUsers).toBe(3)
  })

  /** Loses a write of Ann or its reply, while Bob writes `count` times. Returns how her call ends, and the sum. */
  async function raceWithBob(direction: LinkDirection, count: number, padding = '') {
    const [own, bob] = [zk, await connect()].map(client => new Config<Limits>(client, 'app/limits'))
    await own.set({ maxUsers: 0 })
    loseNext(direction, async () => {
      for (let i = 0; i < count; i++) await bob.update(limits => ({ ...increment(limits), padding }))
    })
    const { outcome = 'ok' } = await soon(own.update(increment)).catch(error => error)
    return [outcome, (await own.get())!.value.maxUsers]
  }

  test.for([
    ['in', 99, ['ok', 100]],
    ['in', 100, ['unknown', 101]],
    ['out', 100, ['ok', 101]],
    ['out', 101, ['unknown', 101]],
  ] as const)(
    'end of the history - a write that is lost on the way %s never counts twice after %d others',
    async ([direction, count, expected]) => {
      expect(await raceWithBob(direction, count)).toEqual(expected)
    },
  )

  test('end of the history - a few large values can push a write with a lost reply out', async () => {
    expect(await raceWithBob('in', 6, 'x'.repeat(900_000))).toEqual(['unknown', 7])
  })

  test.for([
    { before: 0, after: 0 },
    { before: 0, after: 3 },
    { before: 1, after: 0 },
    { before: 1, after: 1 },
  ])(
    'purged history - a lost reply after $before writes and before $after has an unknown outcome',
    async ({ before, after }) => {
      const other = await connect()
      const bob = new Config<Limits>(other, 'app/limits')
      for (let i = 0; i < before; i++) await bob.update(increment)
      loseNext('in', async () => {
        await purgeHistory(other)
        for (let i = 0; i < after; i++) await bob.update(increment)
      })
      await expect(soon(ann.update(increment))).rejects.toMatchObject({
        code: 'CONNECTION_LOSS',
        outcome: 'unknown',
        message:
          'set /config/app/limits: the reply was lost, and the history no longer shows whether the write has succeeded',
      })
      expect((await ann.get())!.value.maxUsers).toBe(before + 1 + after)
    },
  )

  test('late request - a first write cannot succeed after others have set and deleted the value', async () => {
    const bob = new Config<Limits>(await connect(), 'app/limits')
    const { multi } = zk
    const late = []
    zk.multi = async ops => {
      zk.multi = multi
      late.push(ops)
      await bob.set({ maxUsers: 7 })
      await bob.delete()
      throw new ConnectionLossError({ outcome: 'unknown' })
    }
    const change = async limits => {
      for (const ops of late.splice(0))
        await expect(zk.multi(ops)).rejects.toMatchObject({ code: 'BAD_VERSION' })
      return increment(limits)
    }
    expect((await soon(ann.update(change))).value.maxUsers).toBe(1)
    expect(late).toEqual([])
  })

  test('late request - it counts once even if a purge lets it succeed after all', async () => {
    const other = await connect()
    const bob = new Config<Limits>(other, 'app/limits')
    const { multi } = zk
    let late
    zk.multi = async ops => {
      zk.multi = multi
      late = ops
      await bob.set({ maxUsers: 7 })
      await bob.delete()
      throw new ConnectionLossError({ outcome: 'unknown' })
    }
    let calls = 0
    const change = async limits => {
      if (++calls === 2) await purgeHistory(other)
      if (calls === 3) beforeNextWrite(async () => void (await other.multi(late)))
      return increment(limits)
    }
    expect((await soon(ann.update(change))).value.maxUsers).toBe(1)
  })

  test('first write - it notices that a value of another program was deleted and set meanwhile', async () => {
    const bob = new Config<Limits>(await connect(), 'app/limits')
    await zk.ensurePath('/config/app')
    await zk.create('/config/app/limits', '{"maxUsers":1}')
    const change = async limits => {
      if (limits.maxUsers === 1) await bob.delete().then(() => bob.set({ maxUsers: 100 }))
      return increment(limits)
    }
    expect((await soon(ann.update(change))).value.maxUsers).toBe(101)
  })

  test('late request - it counts once, although the client has given up the connection', async () => {
    loseNext('out')
    expect((await soon(ann.update(increment))).value.maxUsers).toBe(1)
  })

  test('older schema - an update keeps the fields that it does not know', async () => {
    await new Config(zk, 'app/limits').set({ maxUsers: 1, rate: { burst: 2, perSecond: 3 } })
    const older = new Config(zk, 'app/limits', {
      schema: z.object({ maxUsers: z.number().optional(), rate: z.object({ burst: z.number() }) }),
    })
    await older.update(limits => ({ rate: { burst: limits!.rate.burst + 5 } }))
    expect(await jsonAt('/config/app/limits')).toEqual({ rate: { burst: 7, perSecond: 3 } })
  })

  test('time limit - a write without a reply has an unknown outcome', async () => {
    let ends: Promise<PromiseSettledResult<unknown>[]> | undefined
    await new Promise<void>(resolve => {
      beforeNextWrite(() => {
        process.hold('in')
        resolve()
        return Promise.resolve()
      })
      ends = Promise.allSettled([ann.set({ maxUsers: 1 }, { timeoutMs: 1_000 })])
    })
    await simulated.clock.advance(1_000)
    expect((await ends!)[0]).toMatchObject({ reason: { code: 'TIMEOUT', outcome: 'unknown' } })
  })
})
