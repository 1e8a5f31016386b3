import { randomBytes } from 'node:crypto'
import { eventually, freePort } from '@conclave/testing'
import { expect, test } from 'vitest'
import { tellFailure } from '../../src/peers/failed-start.ts'
import { parsePeers, portOf } from '../../src/peers/peer-list.ts'
import { PeerTalk } from '../../src/peers/peer-talk.ts'

const secret = randomBytes(32).toString('hex')
const REPORT = { data: 'shared', isSeed: false, hasBackup: false, mayFound: false, memoryBytes: 1 } as const

test('peer talk - a hub keeps the failure of a peer until that peer has started', async () => {
  const offset = portOf(parsePeers('a,b,c', 7_000)[0]!, 'state') - 7_000
  const ports: number[] = []
  while (ports.length < 3) {
    const port = (await freePort()) - offset
    // The ports of two hubs on one host must not overlap.
    if (port < 65_000 && ports.every(other => Math.abs(other - port) > 15)) ports.push(port)
  }
  const list = ports.map(port => `127.0.0.1:${port}`).join()
  const peers = parsePeers(list, 7_000)
  const [witness, failed] = peers.map(peer => new PeerTalk(peers, peer, [secret]))
  const failure = async () => (await witness!.ask(failed!.self)).lastFailure
  const listeners = [await witness!.listen(() => REPORT)]
  try {
    const given = { peers: list, secret, self: failed!.self.name }
    await tellFailure({ ...given, secret: randomBytes(32).toString('hex') }, 7_000, new Error('a stranger'))
    expect(await failure()).toBeUndefined()
    await tellFailure(given, 7_000, new Error(`no\nJava${'!'.repeat(2_000)}`))
    expect((await eventually(failure)).cause).toBe(`no Java${'!'.repeat(993)}`)
    listeners.push(await failed!.listen(() => REPORT))
    failed!.health = { state: 'starting', harm: 0, problems: [] }
    expect(await failure()).toBeDefined()
    failed!.health = { state: 'serving', harm: 0, problems: [] }
    expect(await failure()).toBeUndefined()
  } finally {
    await Promise.all(listeners.map(listener => listener.close()))
  }
})

test('peer talk - refuses a hub whose answer reveals an old release', async () => {
  const offset = portOf(parsePeers('a,b,c', 7_000)[0]!, 'state') - 7_000
  const peers = parsePeers(`127.0.0.1:${(await freePort()) - offset},b.invalid,c.invalid`, 7_000)
  const [old, asking] = peers.map(peer => new PeerTalk(peers, peer, [secret]))
  let report: object = REPORT
  const listener = await old!.listen(() => report as never)
  try {
    expect((await asking!.ask(old!.self)).seen.problem).toBeUndefined()
    report = { ...REPORT, mayFound: undefined }
    expect((await asking!.ask(old!.self)).seen).toMatchObject({
      isMismatch: true,
      refusal: { code: 'OLD_RELEASE', message: expect.stringContaining('runs Conclave 0.8.0 or older') },
    })
  } finally {
    await listener.close()
  }
})
