// @module-tag linux

import { nodeDisk, nodeRandom } from '@conclave/core'
import { SimulatedDisk, temporaryFolder } from '@conclave/testing'
import { stat } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { DataFolder } from '../../src/storage/data-folder.ts'
import { openSessionSecret } from '../../src/storage/session-secret.ts'

const FILE = 'data/conclave-server.secret'

async function folderOn(disk: SimulatedDisk): Promise<DataFolder> {
  const folder = new DataFolder(disk, 'data')
  await folder.prepare()
  return folder
}

test('session secret - is random, and survives restarts', async () => {
  const folder = await folderOn(new SimulatedDisk())
  const secret = await openSessionSecret(folder, nodeRandom, false)
  expect(secret.key).toHaveLength(32)
  expect(await openSessionSecret(folder, nodeRandom, false)).toEqual(secret)
  const other = await openSessionSecret(await folderOn(new SimulatedDisk()), nodeRandom, false)
  expect(other.key).not.toEqual(secret.key)
})

test('session secret - only its owner can read the file', async () => {
  await using temporary = temporaryFolder()
  const folder = new DataFolder(nodeDisk, temporary.path)
  await openSessionSecret(folder, nodeRandom, false)
  expect((await stat(`${temporary.path}/conclave-server.secret`)).mode & 0o777).toBe(0o600)
})

test('session secret - survives a power failure once it is known', async () => {
  for (const beginsGeneration of [false, true]) {
    const disk = new SimulatedDisk()
    const { key } = await openSessionSecret(await folderOn(disk), nodeRandom, beginsGeneration)
    for (let i = 0; i < 20; i++) {
      const after = await openSessionSecret(await folderOn(disk.crash(nodeRandom)), nodeRandom, false)
      expect(after).toEqual({ key, generation: 0x80 })
    }
  }
})

test('session secret - a power failure at any moment leaves the old file or the new one', async () => {
  const disk = new SimulatedDisk()
  const { key } = await openSessionSecret(await folderOn(disk), nodeRandom, false)
  const crashed: SimulatedDisk[] = []
  disk.onOperation = () => crashed.push(disk.crash(nodeRandom), disk.kill())
  await openSessionSecret(await folderOn(disk), nodeRandom, true)
  expect(crashed.length).toBeGreaterThan(6)
  for (const left of crashed) {
    const after = await openSessionSecret(await folderOn(left), nodeRandom, false)
    expect(after.key).toEqual(key)
    expect([0x80, 0x81]).toContain(after.generation)
  }
})

test('session secret - each start with apachePasswords begins a new generation', async () => {
  const disk = new SimulatedDisk()
  const folder = await folderOn(disk)
  const generations: number[] = []
  for (const beginsGeneration of [false, true, true, false, false]) {
    generations.push((await openSessionSecret(folder, nodeRandom, beginsGeneration)).generation)
  }
  expect(generations).toEqual([0x80, 0x81, 0x82, 0x82, 0x82])
  disk.put(FILE, Buffer.from(`ff ${'00'.repeat(32)}\n`))
  await openSessionSecret(folder, nodeRandom, true)
  expect((await openSessionSecret(folder, nodeRandom, false)).generation).toBe(0x80)
})

test.each(['', '80', `80 ${'0'.repeat(63)}\n`, `7f ${'0'.repeat(64)}\n`])(
  'session secret - a damaged file is told of, not replaced (%j)',
  async text => {
    const disk = new SimulatedDisk()
    const folder = await folderOn(disk)
    disk.put(FILE, Buffer.from(text))
    await expect(openSessionSecret(folder, nodeRandom, false)).rejects.toMatchObject({ code: 'DATA_CORRUPT' })
    expect(disk.bytes(FILE).toString()).toBe(text)
  },
)
