import { promisify } from 'node:util'
import { deflateRaw, inflateRaw } from 'node:zlib'
import { sleep } from '@conclave/core'
import { expect, test } from 'vitest'
import { EagerClock } from '../../support/pauses/eager-clock.ts'

test('virtual time - does not overtake zlib, also in a module that has imported it earlier', async () => {
  const [clock, pooled] = [new EagerClock(), deflateRaw]
  const story = async () => {
    await sleep(clock, 1)
    return promisify(inflateRaw)(await promisify(deflateRaw)(Buffer.alloc(10_000_000)))
  }
  expect(await clock.passing(story(), 2)).toHaveLength(10_000_000)
  expect(deflateRaw).toBe(pooled)
})
