import { nodePlatform, type Connection, Turns } from '@conclave/core'
import { OPEN_ACL, OpCode } from '@conclave/protocol'
import { expect, test } from 'vitest'
import { commandPage } from '../../src/admin/admin-commands.ts'
import { answerFourLetterWord } from '../../src/admin/four-letter-words.ts'
import type { PageRequest } from '../../src/admin/page-server.ts'
import type { ServerFacts } from '../../src/admin/server-facts.ts'
import { TextSender } from '../../src/net/text-sender.ts'
import { ServerState } from '../../src/server-state.ts'
import { WatchMode } from '../../src/state/watch-manager.ts'

const COUNT = 20_000

/** A server with many sessions, each with an ephemeral znode and a watch on it. */
function crowd(): ServerFacts {
  const state = new ServerState(2_000)
  const { tree } = state
  for (let i = 1; i <= COUNT; i++) {
    const sessionId = BigInt(i)
    const header = { sessionId, cxid: 1, zxid: i, timeMs: 1, type: OpCode.create }
    state.sessions.add(sessionId, 4_000, 0)
    tree.create(`/e${i}`, null, OPEN_ACL, sessionId, i, header)
    tree.dataWatches.add(`/e${i}`, { sessionId, onWatchEvent() {} }, WatchMode.standard)
  }
  const settings = { fourLetterWords: ['*'] }
  const { clock } = nodePlatform
  return { state, clients: new Set(), clock, settings, turns: new Turns() } as unknown as ServerFacts
}

async function commandBody(name: string, facts: ServerFacts): Promise<AsyncIterable<string | Uint8Array>> {
  const request = { method: 'GET', headers: {}, query: new URLSearchParams() } as unknown as PageRequest
  return (await commandPage(name, request, facts)).body
}

test(
  'four-letter words and commands - long answers are created in small slices, and other clients are served between them',
  { tags: ['ci'] },
  async () => {
    const facts = crowd()
    const words = ['dump', 'wchc', 'wchp']
    const answers = [
      ...words.map(word => answerFourLetterWord(word, Buffer.alloc(0), facts, ['*'])!),
      ...(await Promise.all(words.map(word => commandBody(word, facts)))),
    ]
    let turnCount = 0
    let sliceCount = 0
    let isDone = false
    const countTurns = (): void => {
      turnCount++
      if (!isDone) setImmediate(countTurns)
    }
    countTurns()
    const read = async (answer: AsyncIterable<string | Uint8Array>): Promise<void> => {
      let lineCount = 0
      for await (const slice of answer) {
        expect(slice.length).toBeLessThan(20_000)
        sliceCount++
        lineCount += String(slice).split('\n').length - 1
      }
      expect(lineCount).toBeGreaterThanOrEqual(2 * COUNT)
    }
    await Promise.all(answers.map(read))
    isDone = true
    expect(sliceCount).toBeGreaterThan(100)
    // There is one slice per turn, however many clients ask.
    expect(turnCount).toBeGreaterThanOrEqual(sliceCount)
  },
)

/** Accepts one write, and then nothing until the test continues it. */
class SlowReader {
  readonly written: string[] = []
  isEnded = false

  write(bytes: Uint8Array): boolean {
    this.written.push(Buffer.from(bytes).toString())
    return false
  }

  end(): void {
    this.isEnded = true
  }
}

test('four-letter words - an answer is created only as fast as the client reads it', async () => {
  const reader = new SlowReader()
  const sender = new TextSender(reader as unknown as Connection)
  let made = 0
  let isReleased = false
  async function* slices(): AsyncGenerator<string> {
    try {
      for (;;) yield await Promise.resolve(String(++made))
    } finally {
      isReleased = true
    }
  }
  const sent = sender.send(slices())
  const settle = (): Promise<void> => new Promise(resolve => setImmediate(resolve))
  await settle()
  expect(reader.written).toEqual(['1'])
  sender.onDrain()
  await settle()
  expect(reader.written).toEqual(['1', '2'])
  sender.onClose()
  await sent
  expect([made, isReleased, reader.isEnded]).toEqual([3, true, false])
})
