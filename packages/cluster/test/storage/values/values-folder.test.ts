import { tmpdir } from 'node:os'
import { UsageError } from '@conclave/core'
import { SimulatedDisk } from '@conclave/testing'
import { expect, test, vi } from 'vitest'
import { usableFolder } from '../../../src/storage/values/values-folder.ts'

test('values folder - is on disk by default, if the system allows it', async () => {
  const disk = new SimulatedDisk()
  expect(await usableFolder(disk, undefined)).toBe(tmpdir())
  await disk.makeFolder('/var/tmp')
  expect(await usableFolder(disk, undefined)).toBe('/var/tmp')
  expect(await disk.list('/var/tmp')).toEqual([])
})

test('values folder - is created, and refused if it is read-only', async () => {
  const disk = new SimulatedDisk()
  expect(await usableFolder(disk, '/data/values')).toBe('/data/values')
  expect(await disk.list('/data/values')).toEqual([])
  disk.failure = 'EROFS'
  await expect(usableFolder(disk, '/data/values')).rejects.toThrow(UsageError)
})

test('values folder - loses the probe of a node that died while it started, and nothing else', async () => {
  const disk = new SimulatedDisk()
  await disk.makeFolder('/data')
  await (await disk.open('/data/conclave-2024-01', 'create')).close()
  const death = new Promise<void>(resolve =>
    vi.spyOn(disk, 'remove').mockImplementationOnce(() => new Promise(() => resolve())),
  )
  void usableFolder(disk, '/data')
  await death
  expect(await disk.list('/data')).toHaveLength(2)

  await Promise.all([usableFolder(disk, '/data'), usableFolder(disk, '/data')])
  expect(await disk.list('/data')).toEqual(['conclave-2024-01'])
})
