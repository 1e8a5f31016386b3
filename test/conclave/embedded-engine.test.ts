import { existsSync, lstatSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import { join, relative } from 'node:path'
import type { Endpoint } from '@conclave/core'
import { eventually, killAtExit, TemporaryFolder, TestProcess } from '@conclave/testing'
import { defaultDataFolder, EmbeddedEngine, ZooKeeper } from 'conclave'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

const umbrella = new URL('../../packages/conclave/dist/index.js', import.meta.url).href

let temporary: TemporaryFolder
let folder: string

beforeEach(() => {
  temporary = new TemporaryFolder()
  folder = join(temporary.path, 'a folder with spaces')
})
afterEach(async () => {
  await new EmbeddedEngine(folder).stop()
  await temporary.remove()
})

const pidOfServer = (at = folder): number =>
  (JSON.parse(readFileSync(join(at, 'conclave-server.json'), 'utf8')) as { pid: number }).pid

/** Finds the server of the folder, or starts it. */
async function resolve(at = folder): Promise<Endpoint & { readonly pid: number }> {
  const [endpoint] = await new EmbeddedEngine(at).resolve(new AbortController().signal)
  const pid = pidOfServer(at)
  killAtExit(pid)
  return { ...endpoint!, pid }
}

describe('embedded engine', () => {
  test('start - simultaneous starts on one folder lead to one server', async () => {
    const script = `
      import { readFileSync } from 'node:fs'
      import { EmbeddedEngine } from ${JSON.stringify(umbrella)}
      await new EmbeddedEngine(process.argv[1]).resolve(new AbortController().signal)
      console.log('pid ' + JSON.parse(readFileSync(process.argv[1] + '/conclave-server.json')).pid)`
    const processes = Array.from({ length: 6 }, () => {
      return new TestProcess(process.execPath, ['--input-type=module', '-e', script, folder])
    })
    const pids = await Promise.all(
      processes.map(process => process.line(line => /^pid (\d+)$/.exec(line)?.[1])),
    )
    const { pid } = await resolve()
    expect(new Set(pids)).toEqual(new Set([String(pid)]))
  })

  test('start - a server that answers late is not started a second time', async () => {
    const { pid } = await resolve()
    process.kill(pid, 'SIGSTOP')
    class ThawingEngine extends EmbeddedEngine {
      override find(): Promise<Endpoint | undefined> {
        return super.find().finally(() => process.kill(pid, 'SIGCONT'))
      }
    }
    await new ThawingEngine(folder).resolve(new AbortController().signal)
    // A second server would complain about the lock, in a line that is not JSON.
    expect(readFileSync(join(folder, 'conclave-server.log'), 'utf8')).not.toMatch(/^[^{\n]/m)
  })

  test('folder - a relative path names the same server as the absolute one', async () => {
    const { pid } = await resolve(relative(process.cwd(), folder))
    expect(await resolve()).toMatchObject({ pid })
  })

  test('death - the server restarts on its data, and a connected client continues', async () => {
    await using zk = await ZooKeeper.connect(`embedded:${folder}`)
    expect(zk).toBeInstanceOf(ZooKeeper)
    const dead = pidOfServer()
    await zk.create('/kept', 'value')
    process.kill(dead, 'SIGKILL')
    // A write on a connection that is about to break has an unknown outcome; a read is repeated by the client.
    await eventually(() => zk.state !== 'connected')
    expect(String((await zk.getData('/kept')).data)).toBe('value')
    expect(pidOfServer()).not.toBe(dead)
  })

  test('socket - is in the folder, and is removed with the server', async () => {
    const socket = join(folder, 'conclave-server.sock')
    expect(await resolve()).toMatchObject({ host: socket, port: 0 })
    expect(lstatSync(socket).isSocket()).toBe(true)
    await new EmbeddedEngine(folder).stop()
    expect(existsSync(socket)).toBe(false)
  })

  test('socket - works in a folder with a very long path, also from a thread', async () => {
    const deep = join(temporary.path, 'a'.repeat(200), 'b'.repeat(200))
    const { pid } = await resolve(deep)
    await using zk = await ZooKeeper.connect(`embedded:${deep}`, { maxStallMs: 5_000 })
    process.kill(pid, 'SIGKILL')
    await eventually(() => zk.state !== 'connected')
    expect((await zk.getChildren('/')).children).toEqual(['zookeeper'])
    const { pid: second } = await resolve(deep)
    expect(second).not.toBe(pid)
    await new EmbeddedEngine(deep).stop()
    expect(readdirSync(deep).filter(name => name.endsWith('.sock'))).toEqual([])
  })

  test('claim - the claim of a dead process is taken over', async () => {
    mkdirSync(folder)
    const gone = new TestProcess(process.execPath, ['-e', ''])
    await gone.ended
    writeFileSync(join(folder, 'conclave-server.starting'), String(gone.pid))
    expect((await resolve()).pid).toBeGreaterThan(0)
  })

  test("find - another program on the server's port does not count as the server", async () => {
    mkdirSync(folder)
    const stranger = createServer(socket =>
      socket
        .on('error', () => {})
        .resume()
        .end('hello'),
    )
    await new Promise<void>(listening => stranger.listen(0, '127.0.0.1', listening))
    const { port } = stranger.address() as AddressInfo
    const record = { pid: process.pid, host: '127.0.0.1', port }
    writeFileSync(join(folder, 'conclave-server.json'), JSON.stringify(record))
    expect(await new EmbeddedEngine(folder).find()).toBeUndefined()
    await new Promise(closed => stranger.close(closed))
  })

  test.skipIf(!existsSync('/proc/self'))(
    'folder - where none can be made, that is said at once',
    async () => {
      const never = new EmbeddedEngine('/proc/conclave/data').resolve(new AbortController().signal)
      await expect(never).rejects.toThrow('/proc/conclave/data cannot be made')
    },
  )

  test('find and stop - find starts no server, and stop ends it', async () => {
    const engine = new EmbeddedEngine(folder)
    expect(await engine.find()).toBeUndefined()
    await resolve()
    expect(await engine.find()).toBeDefined()
    await engine.stop()
    expect(await engine.find()).toBeUndefined()
  })

  test('folder - a file, and the folder of another program, are refused and not changed', async () => {
    const file = join(temporary.path, 'file')
    writeFileSync(file, '')
    await expect(new EmbeddedEngine(file).resolve(new AbortController().signal)).rejects.toThrow(
      /is not a folder/,
    )
    const other = join(temporary.path, 'other')
    mkdirSync(join(other, 'photos'), { recursive: true })
    const refused = new EmbeddedEngine(other).resolve(new AbortController().signal)
    await expect(refused).rejects.toThrow(/is not the data folder of a server \(it holds photos\)/)
  })
})

describe('default data folder', () => {
  test('project - the nearest package.json decides, below XDG_DATA_HOME', () => {
    const project = join(temporary.path, 'project')
    mkdirSync(join(project, 'src/deep'), { recursive: true })
    writeFileSync(join(project, 'package.json'), '{ "name": "@acme/word count" }')
    const env = { XDG_DATA_HOME: '/data' }
    const fromDeep = defaultDataFolder(join(project, 'src/deep'), env)
    expect(fromDeep).toMatch(/^\/data\/conclave\/acme-word-count-[0-9a-f]{8}$/)
    expect(defaultDataFolder(project, env)).toBe(fromDeep)
  })

  test('project - projects of the same name have separate folders, and a folder without a package uses its own name', () => {
    const folders = ['x/app', 'y/app'].map(name => join(temporary.path, name))
    folders.forEach(path => mkdirSync(path, { recursive: true }))
    const [x, y] = folders.map(path => defaultDataFolder(path, { XDG_DATA_HOME: '/data' }))
    expect(x).toMatch(/\/app-[0-9a-f]{8}$/)
    expect(x).not.toBe(y)
  })
})
