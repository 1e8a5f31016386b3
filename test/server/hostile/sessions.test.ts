import { randomBytes, randomInt } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { ZooKeeper } from '@conclave/client'
import type { Endpoint } from '@conclave/core'
import {
  auth,
  closeSession,
  exists,
  respondToChallenge,
  sasl,
  whoAmI,
  ZOOKEEPER_DIGEST_URI,
} from '@conclave/protocol'
import { EmbeddedServerProcess, RawSession, temporaryFolder } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'

const folder = temporaryFolder()
let server: EmbeddedServerProcess

beforeAll(async () => {
  const jaas = `${folder.path}/jaas.conf`
  await writeFile(jaas, 'Server { DigestLoginModule required user_bob="secret"; };\n')
  server = await EmbeddedServerProcess.start({ settings: { 'java.security.auth.login.config': jaas } })
})
afterAll(async () => {
  await server.close()
  await folder.remove()
})

/** `java.util.Random(id ^ superSecret).nextBytes(16)`: the password by which Apache's sessions can be stolen. */
function publicPassword(sessionId: bigint): Buffer {
  const multiplier = 0x5deece66dn
  const words: number[] = []
  let state = BigInt.asUintN(48, sessionId ^ 0xb3415c00n ^ multiplier)
  while (words.length < 4) {
    state = BigInt.asUintN(48, state * multiplier + 11n)
    words.push(Number(state >> 16n))
  }
  return Buffer.from(Uint32Array.from(words).buffer)
}

/** Tries to take a session over, and to close it. Resolves to whether that worked. */
async function steal(endpoint: Endpoint, sessionId: bigint, password: Uint8Array): Promise<boolean> {
  await using thief = await RawSession.connect(endpoint, { sessionId, password })
  if (thief.granted.timeoutMs === 0) return false
  await thief.call(closeSession, undefined)
  return true
}

describe('sessions - others can read an ephemeralOwner', () => {
  /** Keeps writing until `attack` is over. Every write must succeed on the original connection. */
  async function whileWriting(attack: (owner: ZooKeeper) => Promise<void>): Promise<void> {
    await using owner = await ZooKeeper.connect(server.connectString, { renewSession: false })
    const states: string[] = []
    owner.on('state', ({ state }) => states.push(state))
    await owner.create('/lock', 'mine', { mode: 'ephemeral' })
    let isOver = false
    const attacking = attack(owner).finally(() => (isOver = true))
    let count = 0
    while (!isOver) await owner.setData('/lock', String(count++))
    await attacking
    expect(count).toBeGreaterThan(0)
    expect(states).toEqual([])
    expect((await owner.exists('/lock'))?.version).toBe(count)
    await owner.close()
  }

  test("steal - neither Apache's public formula nor known ids reveal a password", async () => {
    await whileWriting(async () => {
      await using thief = await RawSession.connect(server.endpoint)
      const { response } = await thief.call(exists, { path: '/lock', watch: false })
      const { ephemeralOwner } = response!.stat
      expect(ephemeralOwner).not.toBe(0n)
      const guesses = [
        publicPassword(ephemeralOwner),
        publicPassword(BigInt.asUintN(48, ephemeralOwner)),
        thief.granted.password,
        Buffer.alloc(16),
        Buffer.alloc(0),
        Buffer.alloc(17),
        randomBytes(16),
      ]
      for (const guess of guesses) expect(await steal(server.endpoint, ephemeralOwner, guess)).toBe(false)
    })
  })

  test('flood - a thousand wrong passwords at a time leave the owner connected', async () => {
    await whileWriting(async owner => {
      const { sessionId } = owner.session
      for (let round = 0; round < 5; round++) {
        const attempts = Array.from({ length: 200 }, () => steal(server.endpoint, sessionId, randomBytes(16)))
        expect(new Set(await Promise.all(attempts))).toEqual(new Set([false]))
      }
    })
    // The flood must not fill the disk with warnings.
    const warnings = server.process.stderr.match(/wrong session password/g) ?? []
    expect(warnings.length).toBeGreaterThan(0)
    expect(warnings.length).toBeLessThan(100)
  })

  test('guess - the ids near a known session id are unused', async () => {
    await using first = await RawSession.connect(server.endpoint)
    await using second = await RawSession.connect(server.endpoint)
    const distance = second.sessionId - first.sessionId
    expect(distance < -1_000n || distance > 1_000n).toBe(true)
    for (let near = -20n; near <= 20n; near++) {
      const id = first.sessionId + near
      expect(await steal(server.endpoint, id, publicPassword(id))).toBe(false)
    }
    expect(first.isEnded).toBe(false)
  })

  test('restart - after kill -9, session owners continue, and attackers are still refused', async () => {
    await using owner = await RawSession.connect(server.endpoint)
    const { sessionId, password } = owner.granted
    await server.kill()
    await server.restart()
    expect(await steal(server.endpoint, sessionId, publicPassword(sessionId))).toBe(false)
    await using again = await RawSession.connect(server.endpoint, { sessionId, password })
    expect(again.sessionId).toBe(sessionId)
  })
})

describe('authentication - invalid requests do not disturb other clients', () => {
  /** Sends a response to a challenge, which must not authenticate the client. */
  async function answerWith(makeToken: (challenge: Buffer) => Uint8Array): Promise<void> {
    await using session = await RawSession.connect(server.endpoint)
    const { response } = await session.call(sasl, { token: Buffer.alloc(0) })
    const { errorCode } = await session.call(sasl, { token: makeToken(Buffer.from(response!.token!)) })
    expect(errorCode).not.toBe(0)
    await session.ended
  }

  async function expectServing(): Promise<void> {
    await using session = await RawSession.connect(server.endpoint)
    const { response } = await session.call(whoAmI, undefined)
    expect(response?.clientInfo).toEqual([{ authScheme: 'ip', user: '127.0.0.1' }])
  }

  test('sasl - a proof of any length, in characters of one to four bytes', async () => {
    for (const character of ['0', 'é', '€', '😀']) {
      for (const length of [0, 1, 8, 16, 31, 32, 33, 64, 900]) {
        await answerWith(challenge => {
          const credentials = { username: 'bob', password: 'guess' }
          const { token } = respondToChallenge(challenge, credentials, 'cnonce', ZOOKEEPER_DIGEST_URI)
          const proof = `response="${character.repeat(length)}"`
          return Buffer.from(token.toString().replace(/response=\w+/, proof))
        })
      }
    }
    await expectServing()
  })

  test('sasl - random bytes of all lengths', async () => {
    for (const length of [1, 2, 3, 5, 16, 100, 4_095, 4_096, 4_097, 100_000]) {
      await answerWith(() => randomBytes(length))
    }
    await expectServing()
  })

  test('auth and sasl - truncated requests, and requests with wrong lengths', async () => {
    const whole = Buffer.from('\0\0\0\0\0\0\0\u0006digest\0\0\0\u0003a:b', 'latin1')
    for (let length = 0; length < whole.length; length++) {
      for (const { opCode } of [auth, sasl]) {
        await using session = await RawSession.connect(server.endpoint)
        const bytes = Buffer.from(whole.subarray(0, length))
        if (length > 0) bytes[randomInt(length)] = randomInt(256)
        // The server may refuse it or close the connection.
        await session.request(opCode, writer => writer.raw(bytes)).catch(() => {})
      }
    }
    await expectServing()
  })
})
