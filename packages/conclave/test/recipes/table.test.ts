import { LeaderElection, Lock, lockAll, ReadWriteLock } from '@conclave/recipes'
import { expect, test } from 'vitest'
import * as discovery from '../../src/entries/discovery.ts'
import * as recipes from '../../src/entries/recipes.ts'
import { DISCOVERY_ROWS, LOCAL_TO_DISCOVERY } from './discovery-rows.ts'
import { LOCAL_TO_RECIPES, RECIPE_ROWS } from './recipe-rows.ts'
import { Scene } from './scene.ts'

const ROWS = { ...RECIPE_ROWS, ...DISCOVERY_ROWS }

function methodsOf(owner: string, object: object): string[] {
  if (object === Object.prototype || object === Function.prototype) return []
  const own = Object.entries(Object.getOwnPropertyDescriptors(object))
    .filter(([name, { value }]) => name !== 'constructor' && typeof value === 'function')
    .map(([name]) => `${owner}.${name}`)
  return [...own, ...methodsOf(owner, Object.getPrototypeOf(object) as object)]
}

test('the table - has a row for every public method and function', async () => {
  await using scene = await Scene.start({ prepare: () => () => {} })
  const { read, write } = new ReadWriteLock(scene.zk, '/a')
  const exported = Object.entries<unknown>({ ...recipes, ...discovery }).flatMap(([name, value]) => {
    if (typeof value !== 'function' || value.prototype instanceof Error) return []
    return /^[a-z]/.test(name) ? [name] : [...methodsOf(name, value), ...methodsOf(name, value.prototype)]
  })
  const returned = [
    ...methodsOf('ReadLock', read),
    ...methodsOf('WriteLock', write),
    ...methodsOf('Lease', await write.acquire()),
    ...methodsOf('Lease', await new LeaderElection(scene.zk, '/b').campaign()),
    ...methodsOf('LeaseGroup', await lockAll([new Lock(scene.zk, '/c')])),
  ]
  expect([...Object.keys(ROWS), ...LOCAL_TO_RECIPES, ...LOCAL_TO_DISCOVERY].sort()).toEqual(
    [...new Set([...exported, ...returned])].sort(),
  )
})
