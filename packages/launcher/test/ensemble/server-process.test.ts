import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, temporaryFolder } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { findProcess, killProcess, launch } from '../../src/ensemble/server-process.ts'

const SERVER = { id: 1, host: '127.0.0.1', clientPort: 1 }

/** Like Java, it has threads and a large heap, so the kernel frees its lock well after its main thread has ended. */
const PROGRAM = `heap = Buffer.alloc(2e8, 1); console.log('up'); setInterval(() => {}, 1e3)`

function serverIn(path: string) {
  const [java, folder] = [join(path, 'java'), join(path, 'server')]
  writeFileSync(java, `#!/bin/sh\nexec '${process.execPath}' -e "${PROGRAM}"\n`, { mode: 0o700 })
  const starts = () => readFileSync(join(folder, 'conclave-server.log'), 'utf8').split('up').length - 1
  let launches = 0
  return {
    locks: () => readdirSync(folder).filter(name => name.startsWith('conclave-server.lock.')),
    kill: () => killProcess(folder, findProcess(folder)),
    async start() {
      await launch(folder, SERVER, { installation: { java, classPath: '' }, zooCfg: '', javaOptions: [] })
      launches++
      await eventually(() => starts() === launches)
    },
    /** Returns as soon as the main thread has ended. */
    crash() {
      process.kill(findProcess(folder)!.pid, 'SIGKILL')
      while (findProcess(folder) !== undefined);
    },
    async [Symbol.asyncDispose]() {
      await this.kill()
    },
  }
}

describe.skipIf(process.platform !== 'linux')('a server that this process has launched', () => {
  test.each(['runs', 'has just crashed'])(
    'leaves no lock if it is killed while it %s',
    { tags: ['ci'] },
    async state => {
      await using folder = temporaryFolder()
      await using server = serverIn(folder.path)
      await server.start()
      expect(server.locks()).toHaveLength(1)

      if (state !== 'runs') server.crash()
      await server.kill()

      expect(server.locks()).toEqual([])
    },
  )

  test('starts again right after a crash', { tags: ['ci'] }, async () => {
    await using folder = temporaryFolder()
    await using server = serverIn(folder.path)
    await server.start()
    const [first] = server.locks()

    server.crash()
    await server.start()

    expect(server.locks()).toHaveLength(1)
    expect(server.locks()).not.toContain(first)
  })
})
