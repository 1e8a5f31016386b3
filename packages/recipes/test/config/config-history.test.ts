import {
  CREATOR_ALL_ACL,
  NoAuthError,
  Permission,
  ZooKeeper,
  type Acl,
  type ConnectOptions,
} from '@conclave/client'
import { Config, InvalidConfigError } from '@conclave/recipes'
import { SimulatedServer } from '@conclave/testing'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { z } from 'zod'

const HISTORY = '/config-history/config/motd'

let simulated: SimulatedServer
let zk: ZooKeeper
let motd: Config<string>

const connect = (options: ConnectOptions = {}): Promise<ZooKeeper> =>
  ZooKeeper.connect(simulated.connectString, { platform: simulated.process().platform, ...options })

beforeEach(async () => {
  simulated = await SimulatedServer.start()
  zk = await connect()
  motd = new Config(zk, 'motd', { author: 'ann' })
})
afterEach(() => simulated.close())

const values = async (config: Config<string> = motd): Promise<unknown[]> =>
  (await config.history()).map(({ value }) => value)

describe('config - history', () => {
  test('versions - newest first, with author and time, also deletions', async () => {
    const first = await motd.set('one')
    await simulated.clock.advance(60_000)
    await new Config<string>(zk, 'motd', { author: 'bob' }).set('two')
    await motd.delete()
    await motd.set('three')
    expect(await motd.history()).toMatchObject([
      { value: 'three', author: 'ann' },
      { value: undefined, author: 'ann' },
      { value: 'two', author: 'bob', timeMs: first.timeMs + 60_000 },
      first,
    ])
  })

  test('rollback - to the value before, to a named version, and after a deletion', async () => {
    const { version } = await motd.set('one')
    await expect(motd.rollback()).rejects.toThrow('the history of /config/motd has no other value')
    await motd.set('two')
    await motd.set('three')
    expect((await motd.rollback()).value).toBe('two')
    expect((await motd.rollback(version)).value).toBe('one')
    await motd.delete()
    expect((await motd.rollback()).value).toBe('one')
    await expect(motd.rollback(1n)).rejects.toThrow('has no value of version 0x1')
    expect(await values()).toEqual(['one', undefined, 'one', 'two', 'three', 'two', 'one'])
  })

  test('rollback - an old value that has become invalid stays where it is', async () => {
    await motd.set('a long message')
    await motd.set('short')
    const strict = new Config(zk, 'motd', { schema: z.string().max(5) })
    await expect(strict.rollback()).rejects.toBeInstanceOf(InvalidConfigError)
    expect((await strict.get())!.value).toBe('short')
  })

  test('other programs - what they overwrite is there, and what they wrote is kept before the next write', async () => {
    await motd.set('ours')
    await zk.setData('/config/motd', '"theirs"')
    expect(await values()).toEqual(['theirs', 'ours'])
    await motd.set('ours again')
    expect(await motd.history()).toMatchObject([
      { value: 'ours again' },
      { value: 'theirs', author: undefined },
      { value: 'ours' },
    ])
  })

  test('limits - 100 versions, and 4 MB', { tags: ['ci'] }, async () => {
    for (let i = 0; i < 105; i++) await motd.set(`${i}`)
    expect(await values()).toEqual(Array.from({ length: 100 }, (_, i) => `${104 - i}`))
    for (const letter of ['a', 'b', 'c', 'd', 'e']) await motd.set(letter.repeat(1_000_000))
    expect((await values()).map(value => (value as string)[0])).toEqual(['e', 'd', 'c', 'b'])
  })

  test('access - nobody can read an old value who could not read it then', async () => {
    await motd.set('public')
    const secretive = await connect({ auth: [{ scheme: 'digest', auth: 'ann:secret' }] })
    await secretive.setAcl('/config/motd', CREATOR_ALL_ACL)
    const anns = new Config<string>(secretive, 'motd')
    await anns.set('secret')
    await anns.set('secret 2')
    await expect(motd.get()).rejects.toBeInstanceOf(NoAuthError)
    expect(await values(anns)).toEqual(['secret 2', 'secret', 'public'])
    await expect(zk.create(`${HISTORY}/00000000000000ff`)).rejects.toBeInstanceOf(NoAuthError)
    const { children } = await secretive.getChildren(HISTORY)
    const readable = await Promise.allSettled(children.map(name => zk.getData(`${HISTORY}/${name}`)))
    expect(readable.filter(({ status }) => status === 'fulfilled')).toHaveLength(1)
  })

  test('access - a deleted configuration returns with the access list that it had', async () => {
    const secretive = await connect({
      auth: [{ scheme: 'digest', auth: 'ann:secret' }],
      acl: CREATOR_ALL_ACL,
    })
    await new Config(secretive, 'motd').set('secret')
    const openByDefault = await connect({ auth: [{ scheme: 'digest', auth: 'ann:secret' }] })
    const anns = new Config(openByDefault, 'motd')
    await anns.delete()
    await anns.rollback()
    await expect(motd.get()).rejects.toBeInstanceOf(NoAuthError)
  })

  test('access - a writer who may not see the password digests can still read what it wrote', async () => {
    const admin = await connect({ auth: [{ scheme: 'digest', auth: 'admin:secret' }] })
    const app = await connect({ auth: [{ scheme: 'digest', auth: 'app:secret' }] })
    const [own] = await digestOf(app)
    await admin.ensurePath('/config')
    await admin.create('/config/motd', '"first"', {
      acl: [{ ...own!, perms: Permission.read | Permission.write }, ...(await digestOf(admin))],
    })
    const apps = new Config<string>(app, 'motd')
    await apps.set('second')
    expect(await values(apps)).toEqual(['second', 'first'])
  })

  test('unreachable - a write that cannot keep the old value changes nothing, and reads go on', async () => {
    await motd.set('one')
    await zk.setData('/config/motd', '"two"')
    const stranger = await connect({ auth: [{ scheme: 'digest', auth: 'eve:secret' }] })
    await stranger.setAcl(HISTORY, CREATOR_ALL_ACL)
    await expect(motd.set('three')).rejects.toMatchObject({ code: 'NO_AUTH', path: HISTORY })
    expect(await motd.get()).toMatchObject({ value: 'two', author: undefined })
  })

  test('hostile - what others put into the history is left out', async () => {
    await motd.set('one')
    await zk.create(`${HISTORY}/notes`, 'mine')
    await zk.create(`${HISTORY}/00000000000000ff`, '{"version":"0xff","time":"never","value":"forged"}')
    await zk.create(`${HISTORY}/00000000000000fe`, null)
    await zk.setData(HISTORY, '[1')
    expect(await values()).toEqual(['one'])
    await motd.set('two')
    expect(await values()).toEqual(['two', 'one'])
  })

  test('deleted - the history begins again', async () => {
    await motd.set('one')
    await zk.deleteRecursive('/config-history')
    await motd.set('two')
    expect(await values()).toEqual(['two', 'one'])
    await zk.deleteRecursive('/config')
    expect(await motd.get()).toBeNull()
    await motd.set('three')
    expect(await values()).toEqual(['three', 'two', 'one'])
  })
})

/** Returns the entry with all permissions for the identity of a client. */
async function digestOf(client: ZooKeeper): Promise<readonly Acl[]> {
  const { path } = await client.create('/mine', null, { acl: CREATOR_ALL_ACL })
  const { acl } = await client.getAcl(path)
  await client.delete(path)
  return acl
}
