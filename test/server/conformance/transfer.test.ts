import { Readable } from 'node:stream'
import { exportTree, importTree, OPEN_ACL, READ_ACL, Permission, type ZooKeeper } from '@conclave/client'
import { expect, test } from 'vitest'
import { describeEachEngine } from '../../support/engines.ts'

async function next(zk: ZooKeeper, parent: string): Promise<number> {
  return Number((await zk.create(`${parent}/n-`, null, { mode: 'persistentSequential' })).path.slice(-10))
}

describeEachEngine('export and import', fixture => {
  test.each([
    { deleted: [0, 1], counters: true, expected: 3 },
    { deleted: [0, 1, 2], counters: true, expected: 3 },
    { deleted: [0, 2], counters: false, expected: 2 },
  ])(
    'sequential znodes - continue with $expected after the deletion of $deleted, with counters: $counters',
    async ({ deleted, counters, expected }) => {
      const zk = await fixture.connect()
      await zk.create('/a')
      for (let n = 0; n < 3; n++) await next(zk, '/a')
      for (const n of deleted) await zk.delete(`/a/n-000000000${n}`)
      await zk.setAcl('/a', [{ ...READ_ACL[0]!, perms: Permission.read | Permission.create }])
      expect(await importTree(zk, '/b', exportTree(zk, '/a', { counters }))).toEqual({
        created: 4 - deleted.length,
        existing: 0,
      })
      expect((await zk.getChildren('/b')).children).toHaveLength(3 - deleted.length)
      expect((await zk.getAcl('/b')).acl).toEqual((await zk.getAcl('/a')).acl)
      expect(await next(zk, '/b')).toBe(expected)
    },
  )

  test('sequential znodes - a gap above the limit is reported, and a second import closes it', async () => {
    const zk = await fixture.connect()
    const load = (counter: unknown, maxCounterGap?: number) =>
      importTree(
        zk,
        '/a',
        Readable.from([JSON.stringify({ path: '/', data: null, acl: OPEN_ACL, counter })]),
        { existing: 'keep', maxCounterGap },
      )
    expect((await load(4_000, 3_999)).lowCounters).toEqual(['/a'])
    expect((await load(4_000, 4_000)).lowCounters).toBeUndefined()
    await load(7)
    expect(await next(zk, '/a')).toBe(4_000)
    expect((await load(2 ** 31 - 1)).lowCounters).toEqual(['/a'])
    for (const wrong of [2 ** 31, -1, '3', null])
      await expect(load(wrong)).rejects.toThrow('the counter of line 1')
  })

  test('sequential znodes - a name that ends with a time raises no counter', async () => {
    const zk = await fixture.connect()
    await zk.ensurePath('/a/log-1700000000')
    expect((await importTree(zk, '/b', exportTree(zk, '/a'))).lowCounters).toBeUndefined()
    expect(await next(zk, '/b')).toBe(1)
  })
})
