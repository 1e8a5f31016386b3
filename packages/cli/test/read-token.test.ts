import { PassThrough } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import { formatToken } from '../src/commands/hub/install/join-token.ts'
import { readOptionalToken, requireToken } from '../src/commands/hub/install/read-token.ts'

const VARIABLES = { CONCLAVE_HUB_PEERS: 'a,b,c', CONCLAVE_HUB_SECRET: 'shared' }

/** Starts to read a pipe, and lets it stay silent for a minute. */
function afterSilence<Result>(read: () => Promise<Result>) {
  const pipe = new PassThrough()
  vi.useFakeTimers()
  vi.spyOn(process, 'stdin', 'get').mockReturnValue(pipe as never)
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  onTestFinished(() => void (vi.useRealTimers(), vi.restoreAllMocks()))
  const result = read()
  vi.advanceTimersByTime(60_000)
  return { pipe, result, said: write.mock.calls.map(([text]) => text).join('') }
}

test('join token - an installed hub gives up on a silent pipe, and says how to wait', async () => {
  const { result, said } = afterSilence(() => readOptionalToken({ mayPrompt: false }))
  expect(await result).toBeUndefined()
  expect(said).toMatch(/keeps its old secret.*--wait-for-token/)
})

test('join token - a required token may arrive late', async () => {
  const { pipe, result } = afterSilence(requireToken)
  pipe.end(formatToken(VARIABLES))
  expect(await result).toMatchObject(VARIABLES)
})
