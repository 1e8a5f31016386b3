import { findFolderOwner, nodePlatform, ownIdentity, type Clock, type Disk } from '@conclave/core'
import { SimulatedDisk } from '@conclave/testing'
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { LockFile } from '../../src/storage/lock-file.ts'
import { readFile } from '../../src/storage/read-file.ts'

const FOLDER = '/data'
const path = (id: string): string => `${FOLDER}/conclave-server.lock.${id}`

async function newDisk(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk()
  await disk.makeFolder(FOLDER)
  return disk
}

async function write(disk: Disk, id: string, text: string): Promise<void> {
  const file = await disk.open(path(id), 'create')
  await file.write(Buffer.from(text), 0)
}

async function turns(count: number): Promise<void> {
  for (let i = 0; i < count; i++) await new Promise(resolve => setImmediate(resolve))
}

/** A delay takes as long as fifty of the slowest disk operations. */
const clock: Clock = {
  ...nodePlatform.clock,
  setTimer: (_delayMs, callback) => {
    const fire = async (): Promise<void> => {
      await turns(250)
      callback()
    }
    void fire()
    return { cancel: () => {} }
  },
}

/** Delays each operation of a disk by some turns of the event loop. */
function heldUp(disk: Disk, delays: () => number): Disk {
  return {
    open: async (...args) => (await turns(delays()), disk.open(...args)),
    list: async (...args) => (await turns(delays()), disk.list(...args)),
    makeFolder: (...args) => disk.makeFolder(...args),
    rename: async (...args) => (await turns(delays()), disk.rename(...args)),
    remove: async (...args) => (await turns(delays()), disk.remove(...args)),
    syncFolder: (...args) => disk.syncFolder(...args),
    freeBytes: (...args) => disk.freeBytes(...args),
  }
}

describe('lock file', () => {
  test('lock file - only one live process holds the lock, and the next one gets it afterwards', async () => {
    const platform = { ...nodePlatform, clock, disk: await newDisk() }
    const lock = await LockFile.acquire(platform, FOLDER)
    await expect(LockFile.acquire(platform, FOLDER)).rejects.toMatchObject({
      code: 'DATA_FOLDER_LOCKED',
      message: `/data is in use by the server with process id ${process.pid}`,
    })
    await lock.release()
    await (await LockFile.acquire(platform, FOLDER)).release()
    expect(await platform.disk.list(FOLDER)).toEqual([])
  })

  test('lock file - names its version, and a newer file is never taken for a stale one', async () => {
    const platform = { ...nodePlatform, clock, disk: await newDisk() }
    const { disk } = platform
    const lock = await LockFile.acquire(platform, FOLDER)
    expect(JSON.parse(String(await readFile(disk, path(lock.id))))).toMatchObject({
      format: 1,
      pid: process.pid,
    })
    await lock.release()

    await write(disk, 'a-torn', '')
    await write(disk, 'newer', '{"format":2}')
    const refusal = {
      code: 'NEWER_FORMAT',
      message: `the lock file ${path('newer')} has format version 2, and this Conclave knows only up to 1; upgrade Conclave`,
    }
    await expect(LockFile.acquire(platform, FOLDER)).rejects.toMatchObject(refusal)
    await expect(findFolderOwner(disk, FOLDER)).rejects.toMatchObject(refusal)
    expect(await disk.list(FOLDER)).toHaveLength(2)
  })

  test('lock file - an empty file, or one of a dead process whose pid was reused, is removed', async () => {
    const disk = await newDisk()
    const { pid } = ownIdentity()
    await write(disk, 'old', JSON.stringify({ id: 'old', pid, startedAt: '2020-01-01T00:00:00.000Z' }))
    await write(disk, 'torn', '')
    const lock = await LockFile.acquire({ ...nodePlatform, clock, disk }, FOLDER)
    expect(await disk.list(FOLDER)).toHaveLength(1)
    await lock.release()
  })

  test('lock file - findFolderOwner names the holder and removes nothing', async () => {
    const disk = await newDisk()
    expect(await findFolderOwner(disk, '/none')).toBeUndefined()
    const { pid } = ownIdentity()
    await write(disk, 'old', JSON.stringify({ id: 'old', pid, startedAt: '2020-01-01T00:00:00.000Z' }))
    await write(disk, 'torn', '')
    expect(await findFolderOwner(disk, FOLDER)).toBeUndefined()
    expect(await disk.list(FOLDER)).toHaveLength(2)
    const lock = await LockFile.acquire({ ...nodePlatform, clock, disk }, FOLDER)
    expect(await findFolderOwner(disk, FOLDER)).toMatchObject({ pid, verdict: 'here' })
    await lock.release()
    expect(await findFolderOwner(disk, FOLDER)).toBeUndefined()
  })

  test('full disk - an incomplete file is removed', async () => {
    const disk = await newDisk()
    disk.onOperation = operation => {
      if (operation.startsWith('write')) disk.failure = 'ENOSPC'
    }
    const locking = LockFile.acquire({ ...nodePlatform, clock, disk }, FOLDER)
    await expect(locking).rejects.toMatchObject({ code: 'ENOSPC' })
    expect(await disk.list(FOLDER)).toEqual([])
  })

  test(
    'lock file - one of several simultaneous starts gets an abandoned folder',
    { tags: ['ci'] },
    async () => {
      await fc.assert(
        fc.asyncProperty(fc.infiniteStream(fc.nat(5)), async stream => {
          const delays = (): number => stream.next().value as number
          const disk = await newDisk()
          await write(disk, 'torn', '')
          const starters = Array.from({ length: 4 }, async () => {
            await turns(delays())
            return LockFile.acquire({ ...nodePlatform, clock, disk: heldUp(disk, delays) }, FOLDER)
          })
          const outcomes = await Promise.allSettled(starters)
          expect(outcomes.filter(({ status }) => status === 'fulfilled')).toHaveLength(1)
          expect(await disk.list(FOLDER)).toHaveLength(1)
        }),
        { numRuns: 30 },
      )
    },
  )
})
