import { InMemoryServer } from '@conclave/testing'
import fc from 'fast-check'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { AWKWARD_ZNODE_NAMES } from '../../../test/support/awkward-names.ts'
import {
  CREATOR_ALL_ACL,
  exportTree,
  importTree,
  NoAuthError,
  NodeExistsError,
  OPEN_ACL,
  READ_ACL,
  ZooKeeper,
  type ImportOptions,
} from '../src/index.ts'

let server: InMemoryServer
let zk: ZooKeeper

beforeEach(async () => {
  server = await InMemoryServer.start()
  zk = await ZooKeeper.connect(server.connectString)
})

afterEach(async () => {
  await zk.close()
  await server.close()
})

function line(path: string, fields: object = {}): string {
  return `${JSON.stringify({ path, data: 'aGk=', acl: OPEN_ACL, ...fields })}\n`
}

async function* chunksOf(...chunks: (string | Buffer)[]) {
  yield* chunks
}

function load(root: string, text: string | Buffer, options?: ImportOptions) {
  return importTree(zk, root, chunksOf(text), options)
}

async function exported(root: string): Promise<string[]> {
  const lines: string[] = []
  for await (const each of exportTree(zk, root)) lines.push(each)
  return lines
}

test('import - any tree arrives as it was exported', async () => {
  const znode = fc.record({
    parent: fc.nat(),
    name: fc.constantFrom(...AWKWARD_ZNODE_NAMES),
    data: fc.option(fc.uint8Array()),
    acl: fc.constantFrom(OPEN_ACL, READ_ACL),
  })
  let run = 0
  await fc.assert(
    fc.asyncProperty(fc.array(znode, { maxLength: 80, size: 'max' }), async znodes => {
      const paths = ['']
      const lines = znodes.map(({ parent, name, data, acl }, i) => {
        paths.push(`${paths[parent % paths.length]}/${i}${name}`)
        return line(paths.at(-1)!, { data: data && Buffer.from(data).toString('base64'), acl })
      })
      const root = `/${run++}`
      expect(await load(root, line('/') + lines.join(''))).toEqual({ created: paths.length, existing: 0 })
      expect((await exported(root)).sort()).toEqual([line('/'), ...lines].sort())
    }),
    { seed: 1, numRuns: 15 },
  )
})

test.each([
  ['CRLF and a blank line', Buffer.from(`${line('/').trim()}\r\n\r\n`)],
  ['a byte order mark', Buffer.from(`\ufeff${line('/')}`)],
  ['UTF-16', Buffer.from(`\ufeff${line('/')}`, 'utf16le')],
])('import - a file with %s', async (_form, bytes) => {
  expect(await load('/a', bytes)).toEqual({ created: 1, existing: 0 })
  expect(String((await zk.getData('/a')).data)).toBe('hi')
})

test.each([
  [line('/', { data: 'hello world' }), 'the data of line 1 are not base64'],
  [line('/', { data: 7 }), 'the data of line 1 are not base64'],
  [`\n${line('b')}`, 'the path of line 2 is invalid: a path must start with /'],
  [line('/../b'), 'the path of line 1 is invalid'],
  [line('/', { acl: [] }), 'the acl of line 1 is not a list of entries'],
  [line('/', { acl: [null] }), 'the acl of line 1 is not a list of entries'],
  [line('/', { acl: [{ perms: 'cdrwa', scheme: 'world', id: 'anyone' }] }), 'the acl of line 1'],
  [line('/', { acl: [{ perms: 2 ** 32 + 1, scheme: 'world', id: 'anyone' }] }), 'the acl of line 1'],
  [line('/', { acl: [{ perms: 1, scheme: 'moon', id: 'anyone' }] }), 'line 1: create /a/b'],
  [line('/', { encoding: 'utf8' }), 'line 1 has the unknown field "encoding"'],
  [Buffer.from(line('/é'), 'latin1'), 'line 1 of the export is not UTF-8'],
  ['['.repeat(100_000), 'nested deeper than the limit'],
])('import - a wrong line is refused and changes nothing (%#)', async (text, message) => {
  await zk.create('/a')
  await expect(load('/a/b', text)).rejects.toMatchObject({
    message: expect.stringMatching(`${message}.*; the import has changed nothing$`),
    outcome: 'not-applied',
  })
  expect((await zk.getChildren('/a')).children).toEqual([])
})

test('import - a line without an end is refused at the limit', { tags: ['ci'] }, async () => {
  const chunk = Buffer.alloc(1 << 20, 'a')
  async function* endless() {
    for (;;) yield chunk
  }
  await expect(importTree(zk, '/a', endless())).rejects.toMatchObject({ code: 'TEXT_TOO_LARGE' })
})

test('import - an existing root stops it before anything is written', async () => {
  await zk.create('/a')
  await expect(load('/a', line('/') + line('/b'))).rejects.toThrow(/^line 1: .*has changed nothing$/)
  expect(await zk.exists('/a/b')).toBeNull()
})

test('import - a failure names the lines that were written', async () => {
  const text = ['/', '/b', '/b', '/c', '/d'].map(path => line(path)).join('')
  const error: unknown = await load('/x/a', text, { createParents: true }).catch((thrown: unknown) => thrown)
  expect(error).toBeInstanceOf(NodeExistsError)
  expect(error).toMatchObject({
    message: expect.stringMatching(
      /^line 3: create \/x\/a\/b: .*; the import has created 4 znodes from lines 1-2, 4-5, and created the parent \/x$/,
    ),
    outcome: 'unknown',
  })
  expect((await zk.getChildren('/x/a')).children.toSorted()).toEqual(['b', 'c', 'd'])
})

test('import - a write that fails while the source pauses is no unhandled rejection', async () => {
  async function* slow() {
    yield line('/') + line('/none/b')
    // The server answers in order, so the failure has arrived after this.
    await zk.sync()
    await zk.sync()
    yield line('/c')
  }
  await expect(importTree(zk, '/a', slow())).rejects.toThrow(/^line 2: .*created 1 znode from line 1$/)
})

test('import - read-only parents get their access lists, also after a failure, and can be kept', async () => {
  const text = line('/', { acl: READ_ACL }) + line('/c')
  await expect(load('/a', `${text}{`)).rejects.toThrow('created 2 znodes from lines 1-2')
  expect((await exported('/a')).join('')).toBe(text)
  expect(await load('/a', text, { existing: 'keep' })).toEqual({ created: 0, existing: 2 })
})

test('import - a client with an identity opens no znode to others meanwhile', async () => {
  await using stranger = await ZooKeeper.connect(server.connectString)
  await zk.addAuth('digest', 'anna:secret')
  async function* text() {
    yield line('/', { acl: READ_ACL })
    await expect(stranger.create('/a/b')).rejects.toBeInstanceOf(NoAuthError)
    yield line('/c')
  }
  expect(await importTree(zk, '/a', text())).toEqual({ created: 2, existing: 0 })
  expect((await zk.getAcl('/a')).acl).toEqual(READ_ACL)
})

test('export - an access list that cannot be read rejects the export, and nothing else', async () => {
  await using owner = await ZooKeeper.connect(server.connectString)
  await owner.addAuth('digest', 'anna:secret')
  await owner.ensurePath('/a/b/c/d')
  const refusing = {
    getChildren: zk.getChildren.bind(zk),
    getData: zk.getData.bind(zk),
    // Another client locks the znode between the walk and the read.
    getAcl: () => zk.getAcl('/locked'),
  }
  await owner.create('/locked', null, { acl: CREATOR_ALL_ACL })
  await expect(exportTree(refusing, '/a').next()).rejects.toBeInstanceOf(NoAuthError)
})
