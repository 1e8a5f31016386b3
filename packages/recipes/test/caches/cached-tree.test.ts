import { expect, test } from 'vitest'
import { CachedTree, type CachedZnode } from '../../src/caches/cached-tree.ts'

function znodeOf(data: string, timeMs: number): CachedZnode {
  const zxids = { czxid: 5n, mzxid: 5n, pzxid: 5n }
  const versions = { version: 0, cversion: 0, aversion: 0 }
  const others = { ctime: timeMs, mtime: timeMs, ephemeralOwner: 0n, dataLength: 3, numChildren: 0 }
  return { path: '/a', data: Buffer.from(data), stat: { ...zxids, ...versions, ...others } }
}

test('cached tree - reports a znode that an empty server has created again with the same zxid', () => {
  const tree = new CachedTree('/a', 0)
  tree.takeData(znodeOf('old', 1_000))
  expect(tree.takeData(znodeOf('old', 1_000))).toEqual([])
  const znode = znodeOf('new', 2_000)
  expect(tree.takeData(znode)).toEqual([{ type: 'changed', znode }])
})
