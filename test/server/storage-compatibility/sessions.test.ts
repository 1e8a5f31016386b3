// @module-tag apache-zookeeper

import { ZooKeeper } from '@conclave/client'
import { ApacheZooKeeper, EmbeddedServerProcess, RawSession } from '@conclave/testing'
import { expect, test } from 'vitest'

/** Longer than the start of Java on a busy machine. */
const SESSION_TIMEOUT_MS = 200_000

const settings = { maxSessionTimeout: SESSION_TIMEOUT_MS }

test('storage - clients keep their sessions on the way to Apache ZooKeeper and back', async () => {
  await using first = await EmbeddedServerProcess.start({ settings })
  const { connectString, dataDir } = first
  const { port } = first.endpoint
  const connect = (): Promise<ZooKeeper> =>
    ZooKeeper.connect(connectString, { sessionTimeoutMs: SESSION_TIMEOUT_MS, renewSession: false })
  await using mover = await connect()
  await mover.create('/mover', null, { mode: 'ephemeral' })
  const ids = [mover.session.sessionId]

  await first.stop()
  {
    const moving = { ...settings, 'conclave.apachePasswords': 'true' }
    await using _server = await EmbeddedServerProcess.start({ dataDir, port, settings: moving })
    await mover.sync('/')
  }
  const passwords: Uint8Array[] = []
  {
    await using apache = await ApacheZooKeeper.start({ dataDir, port, settings })
    expect((await mover.exists('/mover'))?.ephemeralOwner).toBe(ids[0])
    await using later = await connect()
    await later.create('/later', null, { mode: 'ephemeral' })
    ids.push(later.session.sessionId)
    passwords.push(mover.session.sessionPassword, later.session.sessionPassword)
    await apache.stop()

    await using back = await EmbeddedServerProcess.start({ dataDir, port, settings })
    for (const [i, zk] of [mover, later].entries()) {
      await zk.sync('/')
      expect(zk.session.sessionId).toBe(ids[i])
      expect(zk.session.sessionPassword).not.toEqual(passwords[i])
      // Everybody can calculate Apache's passwords, so the old one must not open the session any more.
      const thief = { sessionId: ids[i]!, password: passwords[i]! }
      await using refused = await RawSession.connect(back.endpoint, thief)
      expect(refused.granted.timeoutMs).toBe(0)
    }
    expect([...(await mover.getChildren('/')).children].sort()).toEqual(['later', 'mover', 'zookeeper'])
    await Promise.all([mover.close(), later.close()])
  }
})
