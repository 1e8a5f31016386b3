// @module-tag linux

import { existsSync, lstatSync, mkdirSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { TemporaryFolder, TestProcess } from '@conclave/testing'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { deferred, formatEndpoint, nodeNetwork, type Endpoint, type Listener } from '../src/index.ts'

let folder: TemporaryFolder
const { TMPDIR } = process.env

beforeEach(() => {
  folder = new TemporaryFolder()
  process.env.TMPDIR = folder.path
})
afterEach(async () => {
  if (TMPDIR === undefined) delete process.env.TMPDIR
  else process.env.TMPDIR = TMPDIR
  await folder.remove()
})

const at = (...names: string[]): Endpoint => ({ host: join(folder.path, ...names), port: 0 })

/** Starts a server that tells each client its apparent address. */
function listen(endpoint: Endpoint): Promise<Listener> {
  return nodeNetwork.listen(endpoint, connection => {
    connection.start({ onData: () => {}, onClose: () => {} })
    connection.write(Buffer.from(formatEndpoint(connection.remote)))
    connection.end()
  })
}

function ask(endpoint: Endpoint): Promise<string> {
  const answer = deferred<string>()
  nodeNetwork.connect(endpoint).start({
    onData: bytes => answer.resolve(bytes.toString()),
    onClose: error => answer.reject(error ?? new Error('closed')),
  })
  return answer.promise
}

describe('unix domain socket', () => {
  it('endpoint - is shown as its path', () => {
    expect(formatEndpoint({ host: '/run/a.sock', port: 0 })).toBe('/run/a.sock')
  })

  it('connection - clients count as from the loopback address; the socket goes with its listener', async () => {
    const listener = await listen(at('a.sock'))
    expect(listener.endpoint).toEqual(at('a.sock'))
    expect(await ask(at('a.sock'))).toBe('127.0.0.1:0')
    await listener.close()
    expect(existsSync(at('a.sock').host)).toBe(false)
    await expect(ask(at('a.sock'))).rejects.toMatchObject({ code: 'ENOENT' })
  })

  it('path - one of any length works, and leaves nothing behind', async () => {
    for (const length of [60, 103, 104, 107, 108, 200]) {
      const deep = 'a'.repeat(length - folder.path.length - '//s'.length)
      mkdirSync(at(deep).host)
      const endpoint = at(deep, 's')
      expect(endpoint.host).toHaveLength(length)
      const listener = await listen(endpoint)
      expect(lstatSync(endpoint.host).isSocket()).toBe(true)
      expect(await ask(endpoint)).toBe('127.0.0.1:0')
      await listener.close()
      expect(readdirSync(at(deep).host)).toEqual([])
      rmdirSync(at(deep).host)
      expect(readdirSync(folder.path)).toEqual([])
    }
  })

  it('path - where the temporary folder is too long as well, that is said', async () => {
    const long = join(folder.path, 'a'.repeat(100))
    mkdirSync(long)
    process.env.TMPDIR = long
    const refused = { code: 'LISTEN', message: expect.stringContaining('set TMPDIR to a shorter path') }
    await expect(listen(at('b'.repeat(100)))).rejects.toMatchObject(refused)
    await expect(ask(at('b'.repeat(100)))).rejects.toThrow('set TMPDIR to a shorter path')
    expect(readdirSync(long)).toEqual([])
  })

  it('a killed process - its socket is replaced', async () => {
    const script = "require('node:net').createServer().listen(process.argv[1], () => console.log())"
    const dead = new TestProcess(process.execPath, ['-e', script, at('a.sock').host])
    await dead.line(() => true)
    await dead.kill()
    expect(lstatSync(at('a.sock').host).isSocket()).toBe(true)
    const listener = await listen(at('a.sock'))
    expect(await ask(at('a.sock'))).toBe('127.0.0.1:0')
    await listener.close()
  })

  it('another file - is left alone', async () => {
    writeFileSync(at('file').host, 'mine')
    await expect(listen(at('file'))).rejects.toThrow(
      `cannot listen on ${at('file').host}: there is another file of that name`,
    )
    expect(lstatSync(at('file').host).size).toBe(4)
    await expect(listen(at('none', 'a.sock'))).rejects.toMatchObject({ code: 'LISTEN' })
  })
})
