import { createHash } from 'node:crypto'
import { gzipSync } from 'node:zlib'
import { nodePlatform } from '@conclave/core'
import { SimulatedDisk, temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { BackupReader } from '../../../src/operations/backup/backup-reader.ts'
import { checkBackup } from '../../../src/operations/backup/check-backup.ts'
import { BackupWriter } from '../../../src/operations/backup/backup-writer.ts'
import { refusalOf } from '../../support/applications.ts'

const sha256 = (data: string | Buffer) => createHash('sha256').update(data).digest()
const HASH = sha256('ab').toString('hex')
const MOMENT = {
  cluster: 'shop',
  takenAtMs: 5,
  nextNumber: 9,
  isProtected: false,
  missingHosts: [],
  damagedValues: 0,
  lostObjects: 0,
  gaps: { damage: [], externalValues: 0 },
}
const END = { type: 'end', format: 1, ...MOMENT }
const ZNODE = { type: 'znode', path: 'jobs/a', czxid: '12', ctime: 3 }
const STAT = { czxid: 12n, ctime: 3 } as never

/** Writes the stored format without the product's writer. */
function fileOf(...heads: unknown[]): Buffer {
  const records = heads.flatMap((head, at) => {
    const [lengths, json] = [Buffer.alloc(8), Buffer.from(JSON.stringify(head))]
    lengths.writeUInt32BE(json.length)
    lengths.writeUInt32BE(at === heads.length - 1 ? 32 : 0, 4)
    return [lengths, json]
  })
  const body = Buffer.concat([Buffer.from('CONCLAVE BACKUP\n'), ...records])
  return Buffer.concat([body, sha256(body)])
}

function open(bytes: Uint8Array | string, signal?: AbortSignal) {
  const disk = new SimulatedDisk()
  disk.put('/file', Buffer.from(bytes))
  return BackupReader.open(disk, '/file', signal)
}

async function startWriting() {
  const disk = new SimulatedDisk()
  await disk.makeFolder('/saved')
  const create = (path = '/saved/file') => BackupWriter.create({ ...nodePlatform, disk }, path)
  return { disk, create }
}

async function* chunksOf(text: string) {
  for (const letter of text) yield Buffer.from(letter)
}

test('backup file - has the last version of each znode and only whole values, also after a power failure', async () => {
  const { disk, create } = await startWriting()
  await using writer = await create()
  for (const path of [
    'jobs/one',
    'jobs/one/jobs/x',
    'jobs/gone',
    'schedules/one',
    'schedules/one/schedules/x',
    'queues/head',
  ])
    await writer.addZnode(path, null, STAT)
  await writer.addObject('pages/10-0', Buffer.alloc(2 ** 20))
  expect(disk.bytes(`/saved/${(await disk.list('/saved'))[0]}`).length).toBeGreaterThan(2 ** 20)
  await writer.addZnode('jobs/one', Buffer.from('new'), STAT)
  await writer.dropZnode('jobs/gone')
  for (const text of ['', 'ax', 'ab'])
    expect(await writer.addValue(`job${text}.${HASH}`, HASH, chunksOf(text))).toBe(text === 'ab')
  const info = await writer.finish(MOMENT)
  expect(info).toMatchObject({
    jobs: 1,
    schedules: 1,
    hasQueues: true,
    objects: 1,
    largeValues: 1,
    bytes: disk.bytes('/saved/file').length,
  })

  await using reader = await BackupReader.open(
    disk.crash({ ...nodePlatform.random, float: () => 0.999 }),
    '/saved/file',
    undefined,
  )
  expect([reader.info, reader.znodes, reader.objects]).toEqual([info, writer.znodes, writer.objects])
  const extents = [reader.znodes.get('jobs/one')!, ...reader.values.get(`jobab.${HASH}`)!]
  expect((await Promise.all(extents.map(each => reader.read(each)))).join()).toBe('new,a,b')
  expect(['jobs/one', 'queues/head'].map(path => reader.znodes.get(path)!.isNull)).toEqual([undefined, true])
})

const WHOLE = fileOf(ZNODE, END)
test.each([
  ['it is empty', ''],
  ['it is cut off after 5 bytes', WHOLE.subarray(0, 5)],
  ['it is cut off after 30 bytes', WHOLE.subarray(0, 30)],
  ['it is damaged before byte 24', WHOLE.with(16, 4)],
  ['it is damaged at byte 16', fileOf(1, END)],
  ['it is damaged, because its checksum is wrong', WHOLE.with(-1, WHOLE.at(-1)! ^ 1)],
  ['other data follow its end', Buffer.concat([WHOLE, Buffer.alloc(1)])],
  ['it is compressed', gzipSync(WHOLE)],
  ["it is a server's snapshot", 'ZKSN....'],
  ['a program has changed its line ends', 'CONCLAVE BACKUP\r\n'],
  ['it does not begin like', 'notes'],
])('backup file - is refused if %s', async (reason, bytes) => {
  expect(await refusalOf(open(bytes))).toContain(`CORRUPT_BACKUP: /file cannot be restored: ${reason}`)
})

test.each([
  { type: 'other' },
  ...['secret', 'x/jobs/a', 'jobs/../secret', ['jobs/a']].flatMap(path => [
    { ...ZNODE, path },
    { type: 'drop', path },
  ]),
  ...[12, '1x', 'x1'].map(czxid => ({ ...ZNODE, czxid })),
  { ...ZNODE, ctime: -1 },
  ...[`../a.${HASH}`, `a.${HASH}/b`, 'a.0', [`a.${HASH}`]].map(name => ({ type: 'value', name })),
  ...['../pages/1', 'pages/1/..', 'pages/..', ['pages/1']].map(name => ({ type: 'object', name })),
  ...['cluster', 'takenAtMs', 'nextNumber', 'missingHosts', 'gaps'].map(field => ({ ...END, [field]: null })),
  { ...END, gaps: {} },
])('backup file - is refused with the record %j', async head => {
  await expect(open(head.type === 'end' ? fileOf(head) : fileOf(head, head, END))).rejects.toThrow(
    "the record at byte 16 is not Conclave's",
  )
})

test('backup file - a newer format, an abort and a wrong path are no damage', async () => {
  await using folder = temporaryFolder()
  expect(await refusalOf(open(fileOf({ type: 'other' }, { ...END, format: 2 })))).toMatch(/^NEWER_FORMAT/)
  await expect(open(WHOLE, AbortSignal.abort('enough'))).rejects.toBe('enough')
  expect(await refusalOf(checkBackup(folder.path))).toMatch(/^USAGE: .* it is a folder$/)
  expect(await refusalOf(checkBackup(`${folder.path}/none`))).toMatch(/^USAGE: .* there is no such file$/)
  await expect(BackupWriter.create(nodePlatform, folder.path)).rejects.toThrow('exists and is no backup')
})

test('backup file - replaces only a backup, even if another file appears meanwhile', async () => {
  const { disk, create } = await startWriting()
  for (const bytes of [Buffer.alloc(0), WHOLE.subarray(0, 5), WHOLE]) {
    disk.put('/saved/file', bytes)
    await (await create()).finish(MOMENT)
  }
  const writer = await create()
  disk.put('/saved/file', Buffer.from('notes'))
  await expect(writer.finish(MOMENT)).rejects.toThrow('another file has got that name')
  for (const path of ['/saved/file', '/dev/stdout'])
    expect(await refusalOf(create(path))).toBe(`USAGE: ${path} exists and is no backup: choose another name`)
  await expect(create('/dev/shm/file')).rejects.toThrow('there is no folder /dev/shm')
  expect(String(disk.bytes('/saved/file'))).toBe('notes')
})

test('backup file - a full disk is named, and keeps no unfinished file', async () => {
  const { disk, create } = await startWriting()
  {
    await using writer = await create()
    disk.failure = 'ENOSPC'
    await expect(writer.finish(MOMENT)).rejects.toMatchObject({
      code: 'BACKUP_FAILED',
      retryable: true,
      message: expect.stringContaining('written to /saved/file: ENOSPC'),
    })
  }
  await expect(create()).rejects.toThrow('written to /saved/file: ENOSPC')
  expect(await disk.list('/saved')).toEqual([])
})

test('backup file - leaves out the short leases that a hub of 0.9.0 has saved', async () => {
  const paths = [
    '/conclave-short-leases',
    '/conclave-short-leases/settings',
    '/conclave-short-leases-of-mine',
  ]
  const znodes = paths.map(path => ({
    type: 'chunk',
    znode: { path, acl: [], counter: 0, mzxid: '7', mtime: 3 },
  }))
  await using reader = await open(fileOf(...znodes, END))
  expect([...reader.trees.keys()]).toEqual(['/conclave-short-leases-of-mine'])
})
