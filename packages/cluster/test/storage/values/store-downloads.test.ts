import { codeOf, sleep } from '@conclave/core'
import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { StoreDownloads } from '../../../src/storage/values/store-downloads.ts'

test('downloads - a slow value postpones its task, and a late loss still fails it', async () => {
  const clock = new VirtualClock()
  const downloads = new StoreDownloads(clock)
  const lose = () =>
    sleep(clock, 7_000).then(() => Promise.reject(Object.assign(new Error(), { code: 'VALUE_LOST' })))
  const ends = []
  for (let attempt = 0; attempt < 3; attempt++) {
    ends.push(downloads.run('value', 0, lose).catch(codeOf))
    await clock.advance(5_000)
  }
  await clock.advance(5_000)
  expect(await Promise.all(ends)).toEqual(['RETRY_LATER', 'RETRY_LATER', 'VALUE_LOST'])
})
