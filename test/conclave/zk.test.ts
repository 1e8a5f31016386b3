import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname } from 'node:path'
import { EmbeddedServerProcess, eventually, findZooKeeper } from '@conclave/testing'
import { ZooKeeper } from 'conclave'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { BIN, runConclave, runProcess, type Ended } from '../support/conclave.ts'

let server: EmbeddedServerProcess
let zk: ZooKeeper

beforeAll(async () => {
  server = await EmbeddedServerProcess.start()
  zk = await ZooKeeper.connect(server.connectString)
})

beforeEach(() => zk.deleteRecursive('/test'))

afterAll(async () => {
  await zk.close()
  await server.close()
})

function linesOf(text: string): string[] {
  return text.split('\n').toSorted()
}

/** Runs a command whose errors appear on standard output, in their place. */
function runMerged(command: readonly string[], input: string): Promise<Ended> {
  return runProcess(['sh', '-c', 'exec "$@" 2>&1', 'sh', ...command], { input })
}

function conclaveZk(args: readonly string[], input = ''): Promise<Ended> {
  return runConclave(['zk', '--connect', server.connectString, ...args], { input })
}

/** Operations in an order in which each finds what it needs. Those that must fail begin with `!`. */
const OPERATIONS = `
create /a hello
create -s /a/s- x
create -e /a/e y
create /c
create -t 100000 /t z
create /json {"b":1}
create /words "two words"
!create /a again
!create /none/b
ls /
ls -R /
ls -s /a
!ls /none
!ls relative
!ls
get /a
get -s /a
get /c
get /json
get /words
!get /none
set /a new
set -s /a newer
!set -v 0 /a never
stat /a
!stat /none
getAcl /a
getAcl -s /a
setAcl /a world:anyone:crwda
setAcl -s /a world:anyone:cdrwa,ip:127.0.0.1:r
setAcl -R /a world:anyone:cdrwa
!setAcl /a nonsense
getAcl /a/e
addauth digest me:secret
create /mine x auth::crwda
getAcl /mine
whoami
sync /a
getEphemerals
getEphemerals /a
getAllChildrenNumber /a
setquota -n 5 /a
setquota -B 500 /a
listquota /a
delquota -n /a
listquota /a
delquota /a
listquota /a
get -w /a
set /a event
addWatch -m PERSISTENT /a
printwatches
printwatches off
!delete /a
!delete -v 3 /mine
delete /mine
!delete /mine
removewatches /a -l
deleteall /a -b 10
ls /
!reconfig -add server.5=a:1:2;3
!unknown
`
  .trim()
  .split('\n')

/** The output of each operation, without events and without what differs from run to run. */
function outputs(output: string): string[] {
  // Another thread of `zkCli` prints an event in two writes, and the output of operations can come between them.
  return output
    .replace(/\n(?:WATCHER::|WatchedEvent .*)\n/g, '')
    .replace(/^event: .*\n/gm, '')
    .replace(/^Connecting to .*\nWelcome .*\nJLine .*\n/, '')
    .replace(/^((?:cZxid|mZxid|pZxid|ctime|mtime|ephemeralOwner) = ).*$/gm, '$1...')
    .split('=====\n')
}

test('zk - each operation prints what zkCli prints', { tags: ['apache-zookeeper'] }, async () => {
  const { java, classPath } = findZooKeeper()!
  const script = OPERATIONS.map(line => `${line.replace('!', '')}\nget /marker\n`).join('')
  const options = ['-XX:TieredStopAtLevel=1', '-Dorg.slf4j.simpleLogger.defaultLogLevel=off']
  const main = ['-cp', classPath, 'org.apache.zookeeper.ZooKeeperMain', '-server', server.connectString]
  const results: Ended[] = []
  for (const command of [
    [java, ...options, ...main],
    [process.execPath, BIN, 'zk', '-c', server.connectString],
  ]) {
    await zk.create('/marker', '=====')
    results.push(await runMerged(command, script))
    const { children } = await zk.getChildren('/')
    const created = children.filter(name => name !== 'zookeeper')
    await Promise.all(created.map(name => zk.deleteRecursive(`/${name}`)))
  }
  const [wanted, got] = results.map(({ stdout }) => outputs(stdout)) as [string[], string[]]
  expect(wanted.length).toBeGreaterThan(OPERATIONS.length)
  OPERATIONS.forEach((line, i) => {
    if (line.startsWith('!')) expect([line, got[i] !== '', wanted[i] !== '']).toEqual([line, true, true])
    // `zkCli` lists the znodes level by level.
    else if (line === 'ls -R /') expect(linesOf(got[i]!)).toEqual(linesOf(wanted[i]!))
    else expect(`${line}\n${got[i]}`).toBe(`${line}\n${wanted[i]}`)
  })
  // An operation has failed.
  expect(results[1]!.code).toBe(1)
})

describe('single operations', () => {
  test(
    'json - data that are no text arrive as base64, and numbers of 64 bits as text',
    { tags: ['ci'] },
    async () => {
      await zk.create('/test', Buffer.from([0xff, 0]))
      const { stdout, code } = await conclaveZk(['get', '--json', '/test'])
      expect(code).toBe(0)
      expect(JSON.parse(stdout)).toMatchObject({
        path: '/test',
        data: '/wA=',
        encoding: 'base64',
        stat: { version: 0, ephemeralOwner: '0x0' },
      })
    },
  )

  test('watch - the command waits for the event, prints it and ends', async () => {
    await zk.create('/test', 'old')
    const running = conclaveZk(['get', '-w', '--json', '/test'])
    let hasEnded = false
    void running.then(() => (hasEnded = true))
    await eventually(async () => {
      const { data } = await zk.getData('/test')
      await zk.setData('/test', `${data!.toString()}.`)
      return hasEnded
    })
    const lines = (await running).stdout.trim().split('\n')
    expect(lines.map(line => JSON.parse(line) as unknown)).toMatchObject([
      { path: '/test' },
      { event: 'nodeDataChanged', path: '/test' },
    ])
  })

  test('wrong arguments - one sentence, and exit code 2', async () => {
    const wrong = [
      [['frobnicate'], "there is no operation 'frobnicate'"],
      [['get'], "missing required argument 'path'"],
      [['get', 'test'], "'test' is not the path of a znode: a path must start with /"],
      [['create', '-c', '-e', '/test'], 'a container cannot be'],
      [['create', '/test/none/b'], 'there is no parent /test/none'],
      [['--read-only', 'delete', '/test'], 'delete changes znodes, and --read-only forbids this'],
      [['reconfig', '-add', 'server.5=a:1:2', '-members', 'server.1=a:1:2'], 'name either all members'],
    ] as const
    const ended = await Promise.all(wrong.map(([args]) => conclaveZk(args)))
    ended.forEach(({ code, stderr }, i) => {
      expect(stderr).toContain(wrong[i]![1])
      expect([code, stderr.trim().split('\n').length]).toEqual([2, 1])
    })
  })

  test('completion - the tab key completes the paths of znodes in bash', async () => {
    await zk.create('/test')
    const script = `
      conclave() { "${process.execPath}" "${BIN}" "$@"; }
      source <(conclave completion bash)
      COMP_WORDS=(conclave zk --connect ${server.connectString} get /te) COMP_CWORD=5
      _conclave
      echo "$COMPREPLY"`
    expect((await runProcess(['bash', '-c', script])).stdout).toBe('/test\n')
  })

  test('edit - stores the text, unless somebody else has changed the znode meanwhile', async () => {
    await zk.create('/test', 'old')
    const edit = (editor: string): Promise<Ended> => {
      const env = ['env', '-u', 'VISUAL', `EDITOR=${editor}`, process.execPath, BIN]
      return runProcess([...env, 'zk', '--connect', server.connectString, 'edit', '/test'])
    }
    // Like most editors, this one ends the last line.
    expect((await edit('echo new >')).stdout).toBe('/test has version 1 now.\n')
    expect(String((await zk.getData('/test')).data)).toBe('new')
    expect((await edit('true')).stdout).toBe('Nothing has changed.\n')
    const other = `${process.execPath} ${BIN} zk --connect ${server.connectString} set /test theirs`
    const { code, stderr } = await edit(`${other}; echo mine >`)
    expect(code).toBe(1)
    const [, file = ''] =
      /^Your text is in (.*)\.\nconclave: somebody else has changed \/test/.exec(stderr) ?? []
    expect(readFileSync(file, 'utf8')).toBe('mine\n')
    expect(String((await zk.getData('/test')).data)).toBe('theirs')
    rmSync(dirname(file), { recursive: true })
  })

  test('export, import, diff - a tree moves to another place, and differences are found', async () => {
    await zk.create('/test')
    await Promise.all(['/test/a', '/test/a/b', '/test/c'].map(path => zk.create(path, path)))
    const exported = await conclaveZk(['export', '/test'])
    const copy = `${server.connectString}/test-copy`
    expect((await conclaveZk(['import', '-', '/test-copy'], exported.stdout)).stdout).toBe(
      '4 znodes created\n',
    )
    const diff = (): Promise<Ended> => conclaveZk(['--connect', `${server.connectString}/test`, 'diff', copy])
    expect((await diff()).stdout).toBe('')
    await zk.setData('/test-copy/c', 'other')
    await zk.delete('/test-copy/a/b')
    await zk.create('/test-copy/d')
    expect((await diff()).stdout).toBe('- /a/b\n! /c\n+ /d\n')
    await zk.deleteRecursive('/test-copy')
  })
})

test('export - only a whole export replaces a file, and an empty file is not imported', async () => {
  const folder = mkdtempSync(`${tmpdir()}/conclave-export-`)
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(`${folder}/old`, 'earlier', { mode: 0o640 })
  symlinkSync('old', `${folder}/link`)
  const exportTo = (name: string) => conclaveZk(['export', '/test', '--output', `${folder}/${name}`])
  await zk.create('/test')
  await zk.create('/test/secret', null, { acl: [{ perms: 31, scheme: 'digest', id: 'a:b' }] })
  for (const name of ['link', 'new']) expect((await exportTo(name)).code).toBe(1)
  await zk.delete('/test/secret')
  expect([readdirSync(folder), readFileSync(`${folder}/old`, 'utf8')]).toEqual([['link', 'old'], 'earlier'])
  await exportTo('link')
  expect(JSON.parse(readFileSync(`${folder}/old`, 'utf8'))).toMatchObject({ path: '/', counter: 1 })
  expect(statSync(`${folder}/old`).mode & 0o777).toBe(0o640)
  expect(
    (await conclaveZk(['import', `${folder}/old`, '/test/copy', '--max-counter-gap', '0'])).stderr,
  ).toContain('below /test/copy will repeat numbers')
  expect(await conclaveZk(['import', '-'])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('has no znodes'),
  })
})
