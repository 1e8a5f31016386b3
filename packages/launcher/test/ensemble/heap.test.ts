import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { CACHE_MIB, CLUSTER_MIB, HEAP_GIB, planHeap } from '../../src/ensemble/heap.ts'

test('heap of a server - has the parts and the size that the guide derives from the limits', () => {
  const guide = readFileSync(new URL('../../../../docs/guides/capacity.md', import.meta.url), 'utf8')
  const figures = [...guide.slice(guide.indexOf('## Memory')).matchAll(/^\|.*\| +([\d,]+) \|$/gm)].map(
    ([, mib]) => Number(mib!.replace(',', '')),
  )
  expect(figures).toEqual([...Object.values(CLUSTER_MIB), CACHE_MIB])
  expect(guide).toContain(`a heap of ${HEAP_GIB} GiB`)
})

test('heap of a server - follows the memory of its machine, from 2 GiB', () => {
  expect(() => planHeap(2 ** 31 - 1)).toThrow('at least 2GB')
  expect(planHeap(2 ** 31)).toEqual({ javaOptions: '-Xmx1365m -Xmn32m -XX:+UseSerialGC', znodesMib: 208 })
  expect(planHeap(6 * 2 ** 30).javaOptions).toBe(`-Xmx${HEAP_GIB * 1_024}m`)
})
