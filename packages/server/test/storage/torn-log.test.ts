import { silentLogger } from '@conclave/core'
import { FILE_VERSION, FileHeader, JuteWriter, LOG_MAGIC, OpCode, type Txn } from '@conclave/protocol'
import { SimulatedDisk } from '@conclave/testing'
import { expect, test } from 'vitest'
import { MAX_TRANSACTION_BYTES } from '../../src/limits.ts'
import { adler32 } from '../../src/storage/checksum/adler32.ts'
import { DataFolder } from '../../src/storage/data-folder.ts'
import { sealRecords } from '../../src/storage/record-frame.ts'
import { recover } from '../../src/storage/recovery.ts'
import { CorruptDataError } from '../../src/storage/storage-errors.ts'
import { beginRecord, endRecord } from '../../src/storage/txn-record.ts'
import { describeState, ScriptedServer, TICK_MS } from '../support/scripted-server.ts'

const BATCHES = 4
const RECORDS_PER_BATCH = 3

/** Returns a log of several batches, the ends of its records, and the start of the last batch. */
async function writtenLog(): Promise<{ bytes: Buffer; snapshot: Buffer; ends: number[]; lastBatch: number }> {
  const server = await ScriptedServer.start()
  let lastBatch = 0
  for (let batch = 0; batch < BATCHES; batch++) {
    lastBatch = server.log.nextBatch.offset
    for (let i = 0; i < RECORDS_PER_BATCH; i++) server.create(`/znode-${batch}-${i}`)
    await server.commit.drain()
  }
  const bytes = Buffer.from(
    server.disk.bytes('data/version-2/log.1').subarray(0, server.log.nextBatch.offset),
  )
  const ends: number[] = []
  for (let at = 16; at < bytes.length;) {
    at += 13 + bytes.readInt32BE(at + 8)
    ends.push(at)
  }
  return { bytes, snapshot: server.disk.bytes('data/version-2/snapshot.0'), ends, lastBatch }
}

async function recoveredZxid(snapshot: Buffer, log: Buffer): Promise<number> {
  const disk = new SimulatedDisk()
  await disk.makeFolder('data/version-2')
  disk.put('data/version-2/snapshot.0', snapshot)
  disk.put('data/version-2/log.1', log)
  const { state } = await recover(new DataFolder(disk, 'data'), TICK_MS, silentLogger)
  for (let zxid = 1; zxid <= state.lastZxid; zxid++) {
    const at = zxid - 1
    const path = `/znode-${Math.floor(at / RECORDS_PER_BATCH)}-${at % RECORDS_PER_BATCH}`
    expect(state.tree.get(path)?.czxid).toBe(zxid)
  }
  return state.lastZxid
}

test('log - a log that is cut at any byte yields every complete record', { tags: ['ci'] }, async () => {
  const { bytes, snapshot, ends } = await writtenLog()
  for (let length = 0; length <= bytes.length; length++) {
    const whole = ends.filter(end => end <= length).length
    expect(await recoveredZxid(snapshot, bytes.subarray(0, length)), `cut at ${length}`).toBe(whole)
    // The header is on disk before any record is written.
    if (length < 16) continue
    const padded = Buffer.concat([bytes.subarray(0, length), Buffer.alloc(600)])
    // The missing bytes may have been zeros.
    expect(await recoveredZxid(snapshot, padded), `zeros from ${length}`).toBeGreaterThanOrEqual(whole)
  }
})

test('log - damage in acknowledged records is refused with file and offset', { tags: ['ci'] }, async () => {
  const { bytes, snapshot, ends, lastBatch } = await writtenLog()
  for (let at = 16; at < bytes.length; at++) {
    const damaged = Buffer.from(bytes)
    damaged[at]! ^= 0x5a
    const before = ends.filter(end => end <= at).length
    if (at >= lastBatch) {
      // A crash leaves zeros in the offset of a batch. Any other damage there can prove too much.
      if (ends.some(end => at >= end - 17 && at < end - 9)) continue
      // Nothing shows whether the last batch was ever acknowledged.
      expect(await recoveredZxid(snapshot, damaged), `damaged at ${at}`).toBe(before)
      continue
    }
    const start = before === 0 ? 16 : ends[before - 1]!
    const failure = await recoveredZxid(snapshot, damaged).catch((error: unknown) => error)
    expect(failure, `damaged at ${at}`).toBeInstanceOf(CorruptDataError)
    expect((failure as Error).message).toContain(`data/version-2/log.1 is corrupt at offset ${start}:`)
  }
})

test('log - a log without its first sector is refused, and does not count as empty', async () => {
  const { bytes, snapshot } = await writtenLog()
  const damaged = Buffer.from(bytes).fill(0, 0, 512)
  await expect(recoveredZxid(snapshot, damaged)).rejects.toThrow(/log\.1 is corrupt at offset 0/)
})

test('log - a torn end is cut off, so that the next server and Apache ZooKeeper find a clean one', async () => {
  const { bytes, snapshot, ends } = await writtenLog()
  const disk = new SimulatedDisk()
  await disk.makeFolder('data/version-2')
  disk.put('data/version-2/snapshot.0', snapshot)
  disk.put('data/version-2/log.1', Buffer.concat([bytes.subarray(0, ends[4]! + 7), Buffer.alloc(100)]))
  await recover(new DataFolder(disk, 'data'), TICK_MS, silentLogger)
  expect(disk.bytes('data/version-2/log.1')).toHaveLength(ends[4]!)
})

test('log - the next file is prepared in advance, so that beginning it is only a rename', async () => {
  const server = await ScriptedServer.start()
  server.create('/first')
  await server.commit.drain()
  const operations: string[] = []
  server.disk.onOperation = operation => operations.push(operation.replace('data/version-2/', ''))
  const rolled = server.commit.roll()
  server.create('/meanwhile')
  await server.commit.drain()
  await rolled
  expect(operations).toContain('open tmp.log')
  expect((await server.folder.logs()).map(({ name }) => name)).toEqual(['log.1'])
  operations.length = 0
  server.create('/next')
  await server.commit.drain()
  expect(operations).toContain('rename tmp.log')
  expect(operations).not.toContain('open tmp.log')
  expect((await server.folder.logs()).map(({ name }) => name)).toEqual(['log.1', 'log.3'])
  expect(await server.reread()).toEqual(describeState(server.state))
  await server.commit.roll()
  await server.log.close()
  expect(await server.disk.list('data/version-2')).not.toContain('tmp.log')
})

test('log - a missing log between two others is refused', async () => {
  const server = await ScriptedServer.start()
  for (let file = 0; file < 3; file++) {
    server.create(`/first-${file}`)
    server.create(`/second-${file}`)
    await server.commit.drain()
    await server.commit.roll()
  }
  await server.disk.remove('data/version-2/log.3')
  await expect(recover(server.folder, TICK_MS, silentLogger)).rejects.toThrow(
    /log\.5 is corrupt at offset 16: zxid 0x5 follows 0x2/,
  )
})

/** Writes a log with one transaction and without a key, as Apache ZooKeeper does. */
function putApacheLog({ disk, folder, state }: ScriptedServer, zxid: number, txn: Txn): void {
  const writer = new JuteWriter(1024)
  FileHeader.write(writer, { magic: LOG_MAGIC, version: FILE_VERSION, dbId: 0n })
  const start = writer.length
  const header = { sessionId: 1n, cxid: 1, timeMs: 1_000, zxid, type: txn.type }
  beginRecord(writer, header, txn, MAX_TRANSACTION_BYTES)
  endRecord(writer, start, state.tree.digest, { offset: 0, logKey: 0 })
  const records = writer.view().subarray(start)
  sealRecords(records, (from, to) => adler32(records, from, to))
  disk.put(folder.logPath(zxid), writer.copy())
}

test('log - a log of Apache ZooKeeper may begin with the last zxid of the previous log', async () => {
  const server = await ScriptedServer.start()
  server.create('/a')
  await server.snapshot()
  server.create('/b')
  await server.commit.drain()
  putApacheLog(server, 2, { type: OpCode.error, errorCode: -8 })
  expect(await server.reread()).toEqual(describeState(server.state))
})

test('log - corrects the digest of a snapshot that Apache ZooKeeper took in the middle of a transaction', async () => {
  const server = await ScriptedServer.start()
  const { state } = server
  server.create('/a')
  const digestBefore = state.tree.digest.value
  state.tree.delete('/a', 2)
  state.tree.digest.set(digestBefore)
  await server.snapshot()
  state.tree.countDigest()
  state.moveOn(2)
  putApacheLog(server, 2, { type: OpCode.delete, path: '/a' })
  expect(await server.reread()).toEqual(describeState(state))
})

test('log - a log is refused if the snapshot before its first record is missing', async () => {
  const server = await ScriptedServer.start()
  server.create('/a')
  await server.commit.drain()
  await server.snapshot()
  await server.commit.roll()
  server.create('/b')
  await server.commit.drain()
  for (const name of ['log.1', 'snapshot.0', 'snapshot.1']) await server.disk.remove(`data/version-2/${name}`)
  await expect(recover(server.folder, TICK_MS, silentLogger)).rejects.toThrow(CorruptDataError)
})

test('log - each record has the key of its log, and the offset of its batch, whenever the next log begins', async () => {
  const server = await ScriptedServer.start()
  for (let round = 0; round < 20; round++) {
    let isRolled = false
    const rolled = server.commit.roll().then(() => (isRolled = true))
    // Keeps records gathering or on their way to the disk at any moment.
    while (!isRolled) {
      server.create(`/znode-${server.state.lastZxid}`)
      await server.folder.logs()
    }
    await rolled
  }
  await server.commit.drain()
  await server.log.close()
  const logs = await server.folder.logs()
  expect(logs.length).toBeGreaterThan(15)
  for (const { path, name } of logs) {
    const bytes = server.disk.bytes(path)
    const key = bytes.readBigInt64BE(8)
    let batchStart = 16n
    for (let at = 16; at < bytes.length;) {
      const end = at + 13 + bytes.readInt32BE(at + 8)
      const found = bytes.readBigInt64BE(end - 17)
      // The record belongs to the same batch, or begins the next one.
      if (found !== batchStart) expect(found, `${name} at ${at}`).toBe(BigInt(at))
      expect(bytes.readBigInt64BE(end - 9), `${name} at ${at}`).toBe(key)
      batchStart = found
      at = end
    }
  }
})

/** Writes a batch with these data, and recovers as if its beginning had never reached the disk. */
async function recoverTorn(server: ScriptedServer, data: Buffer): Promise<void> {
  const { offset } = server.log.nextBatch
  const { lastZxid } = server.state
  server.execute({ type: OpCode.setData, path: '/znode', data, version: 1 })
  await server.commit.drain()
  const disk = server.disk.kill()
  const path = (await server.folder.logs()).at(-1)!.path
  disk.put(path, Buffer.from(disk.bytes(path)).fill(0, offset, offset + 40))
  const { state } = await recover(new DataFolder(disk, 'data'), TICK_MS, silentLogger)
  expect(state.lastZxid).toBe(lastZxid)
}

test('log - data that imitate the records of a later batch prove nothing', async () => {
  const server = await ScriptedServer.start()
  server.create('/znode')
  await server.commit.drain()
  const writer = new JuteWriter()
  const header = { sessionId: 1n, cxid: 1, zxid: 9, timeMs: 1, type: OpCode.delete }
  for (let logKey = 0; logKey < 1_000; logKey++) {
    const start = writer.length
    beginRecord(writer, header, { type: OpCode.delete, path: '/znode' }, MAX_TRANSACTION_BYTES)
    endRecord(writer, start, server.state.tree.digest, { offset: 2_000, logKey })
  }
  const forged = writer.copy()
  sealRecords(forged, (from, to) => adler32(forged, from, to))
  await recoverTorn(server, forged)
})

test('log - data that contain a copy of a log prove nothing', async () => {
  const server = await ScriptedServer.start()
  server.create('/znode')
  for (let i = 0; i < 100; i++) {
    server.create(`/znode-${i}`)
    await server.commit.drain()
  }
  const logs = await server.folder.logs()
  expect(logs.length).toBeGreaterThan(2)
  const copy = Buffer.concat(logs.map(({ path }) => server.disk.bytes(path)))
  await recoverTorn(server, copy)
  await server.commit.roll()
  await recoverTorn(server, copy)
})
