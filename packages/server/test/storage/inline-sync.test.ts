import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { nodeClock } from '@conclave/core'
import { temporaryFolder } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { InlineSync } from '../../src/storage/inline-sync.ts'

function start() {
  const folder = temporaryFolder()
  const descriptor = openSync(join(folder.path, 'log'), 'w')
  onTestFinished(() => (closeSync(descriptor), folder.remove()))
  const server = { nowMs: 0, isQuiet: true, stalls: 0 }
  const inline = new InlineSync({
    clock: { ...nodeClock, nowMs: () => server.nowMs },
    isQuiet: () => server.isQuiet,
    onStalled: () => void server.stalls++,
  })
  /** Returns whether the event loop has waited for the disk. */
  const write = (tookMs: number): boolean => {
    const isInline = inline.begin()
    server.nowMs += tookMs
    if (isInline) inline.sync(descriptor)
    inline.end()
    return isInline
  }
  return { server, write }
}

test('inline sync - serves only a quiet server', () => {
  const { server, write } = start()
  expect(write(1)).toBe(true)
  server.isQuiet = false
  expect([write(1), server.stalls]).toEqual([false, 0])
})

test('inline sync - reports a stall, and rests until the disk is fast again', () => {
  const { server, write } = start()
  expect([write(1_000), write(1_000), server.stalls]).toEqual([true, false, 1])
  const later = Array.from({ length: 60 }, () => write(0.2))
  expect([later[30], later.at(-1)]).toEqual([false, true])
})
