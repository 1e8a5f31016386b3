import { MultiError, type ZooKeeper } from '@conclave/client'
import { expect, test } from 'vitest'
import {
  condemnOps,
  deleteLeafOps,
  deleteTree,
  examineLeaf,
  examineTree,
  replaceOps,
  withTree,
} from '../../../src/base/znodes/deletion.ts'
import { SimulatedCoordination } from '../../support/simulated-coordination.ts'

const DATA = Buffer.from('new')

async function plant(zk: ZooKeeper, leaves = 1) {
  await zk.ensurePath('/tree/branch')
  await Promise.all(Array.from({ length: leaves }, (_, i) => zk.create(`/tree/branch/${i}`)))
  return (await examineTree(zk, '/tree', () => true))!
}

test.each([
  ['adds to', (zk: ZooKeeper) => zk.ensurePath('/tree/branch/more/a/b/c')],
  ['removes from', async (zk: ZooKeeper) => zk.deleteRecursive('/tree/branch')],
])('deletion - a tree goes though somebody %s it meanwhile', async (_what, change) => {
  await using coordination = await SimulatedCoordination.start()
  const { zk } = await coordination.connect()
  let writes = 0
  await deleteTree(zk, await plant(zk, 600), async ops => {
    if (++writes === 2) await change(zk)
    await zk.multi(ops)
  })
  expect(await zk.exists('/tree')).toBeNull()
})

test.each([1, 2])('deletion - write %i of a removal spares a namesake of the same version', async late => {
  await using coordination = await SimulatedCoordination.start()
  const { zk } = await coordination.connect()
  await plant(zk, 600)
  let writes = 0
  const apply = async ops => {
    if (++writes === late) await zk.deleteRecursive('/tree').then(() => plant(zk, 600))
    await zk.multi(ops)
  }
  await withTree(
    zk,
    '/tree',
    () => true,
    tree => deleteTree(zk, tree, apply),
  )
  expect(await zk.exists('/tree/branch')).toMatchObject({ numChildren: 600 })
})

test('deletion - a tree that has changed is not deleted', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk } = await coordination.connect()
  const tree = await plant(zk)
  await zk.multi(replaceOps(tree, DATA))
  await expect(deleteTree(zk, tree, ops => zk.multi(ops))).rejects.toThrow(MultiError)
  expect(await zk.exists('/tree/branch/0')).not.toBeNull()
})

test('deletion - a condemned tree takes no write of those who have examined it before', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk } = await coordination.connect()
  const tree = await plant(zk)
  await zk.multi(tree.identity)
  await zk.multi(condemnOps(zk, tree, DATA))
  await expect(zk.multi(tree.identity)).rejects.toThrow(MultiError)
})

test('deletion - a tree that is not meant gets no mark, and a lasting failure is not repeated', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk } = await coordination.connect()
  await zk.create('/tree')
  expect(await examineTree(zk, '/tree', () => false)).toBeUndefined()
  expect(await zk.exists('/tree')).toMatchObject({ numChildren: 0 })
  const failing = withTree(
    zk,
    '/tree',
    () => true,
    () => zk.multi([{ op: 'check', path: '/none' }]),
  )
  await expect(failing).rejects.toThrow(MultiError)
})

test('deletion - the namesake of a leaf is neither replaced nor deleted', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { zk } = await coordination.connect()
  await zk.ensurePath('/folder/leaf')
  const leaf = await examineLeaf(zk, '/folder/leaf')
  await zk.multi(deleteLeafOps(leaf))
  await zk.create('/folder/leaf')
  await expect(zk.multi(replaceOps(leaf, DATA))).rejects.toThrow(MultiError)
  await expect(zk.multi(deleteLeafOps(leaf))).rejects.toThrow(MultiError)
})
