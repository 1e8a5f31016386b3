import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import {
  EmbeddedServerProcess,
  eventually,
  freePort,
  killAtExit,
  TestProcess,
  type ProcessEnd,
} from '@conclave/testing'
import { ZooKeeper } from 'conclave'
import { describe, expect, test } from 'vitest'
import { LONG_SESSION } from '../support/engines.ts'
import { BIN, startConclave } from '../support/conclave.ts'
import {
  addressOf,
  connect,
  endWithTest,
  expectFailure,
  folder,
  isAlive,
  OPEN,
  path,
  server,
  statusOf,
  useServerFolder,
} from './support/server-commands.ts'

const umbrella = new URL('../../packages/conclave/dist/index.js', import.meta.url).href

useServerFolder()

describe('conclave server - restart', () => {
  test('restart - keeps the settings from any working folder, and options override them', async () => {
    mkdirSync(path('elsewhere'))
    writeFileSync(path('zoo.cfg'), 'dataDir=data\nclientPort=0\nadmin.enableServer=false\ntickTime=1500')
    await server('start', '--config', 'zoo.cfg', '-p', '0', '--log', 'server.log')
    const first = addressOf('data')
    const zk = await connect('data')
    await zk.create('/a')

    const restart = spawnSync(process.execPath, [BIN, 'server', 'restart', '-d', path('data')], {
      cwd: path('elsewhere'),
      encoding: 'utf8',
    })
    expect(restart.status).toBe(0)
    const second = addressOf('data')
    endWithTest(second.pid)
    expect(restart.stderr).toBe(
      `Stopped process ${first.pid}.\n` +
        `Started process ${second.pid}, which listens on 127.0.0.1:${first.port}.\n` +
        OPEN +
        `Its data is in ${path('data')}, its log in ${path('server.log')}.\n`,
    )
    // The session survives the restart, and the configuration still applies.
    await eventually(() => zk.state === 'connected')
    expect(zk.session.negotiatedTimeoutMs).toBe(30_000)
    expect(await zk.exists('/a')).not.toBeNull()
    await zk.close()

    const port = await freePort()
    expect((await server('restart', '-d', 'data', '-p', String(port))).code).toBe(0)
    expect(addressOf('data').port).toBe(port)
    await server('stop', '-d', 'data')
    const dead = await server('restart', '-d', 'data')
    expect(dead.stderr).not.toContain('Stopped')
    expect(await statusOf('-d', 'data')).toMatchObject({ state: 'running', port })
  })

  test("restart - with --apache-passwords clients get Apache's, until the next restart", async () => {
    await server('start', '-d', 'data', '-p', '0')
    await using zk = await connect('data')
    const passwords = [zk.session.sessionPassword]
    for (const options of [['--apache-passwords'], []]) {
      expect((await server('restart', '-d', 'data', ...options)).code).toBe(0)
      await zk.sync('/')
      passwords.push(zk.session.sessionPassword)
    }
    expect(passwords[1]).not.toEqual(passwords[0])
    expect(passwords[2]).toEqual(passwords[0])
    await zk.close()
  })

  test('restart - programs that use the folder continue, and do not start the server themselves', async () => {
    await server('start', '-d', 'data', '-p', '0')
    const { port } = addressOf('data')
    const script = `
      import { ZooKeeper } from ${JSON.stringify(umbrella)}
      const zk = await ZooKeeper.connect('embedded:data')
      // Print rarely, so that the program never waits for a reader of its output.
      for (let i = 0; ; i++) {
        const sentAtMs = Date.now()
        await zk.getData('/').then(() => i % 100 || console.log(String(sentAtMs)), () => {})
      }`
    const args = ['--input-type=module', '-e', script]
    const user = new TestProcess(process.execPath, args, { cwd: folder.path })
    // The pipe still contains lines from before the restart.
    const nextRead = (sinceMs = Date.now()): Promise<true> =>
      user.line(line => Number(line) > sinceMs || undefined)
    for (let i = 0; i < 3; i++) {
      await nextRead()
      const { code, stderr } = await server('restart', '-d', 'data')
      expect({ code, stderr }).toMatchObject({ code: 0, stderr: expect.stringMatching(/^Stopped process/) })
    }
    await nextRead()
    expect(addressOf('data').port).toBe(port)
    expect(existsSync(path('data/conclave-server.starting'))).toBe(false)
    await user.kill()
  })

  test('restart - gives a server that listens on a socket a port', async () => {
    await using zk = await ZooKeeper.connect(`embedded:${path('data')}`, LONG_SESSION)
    const { pid, host, port } = addressOf('data')
    killAtExit(pid)
    expect({ host, port }).toEqual({ host: path('data/conclave-server.sock'), port: 0 })
    expect((await server('status', '-d', 'data')).stdout).toContain(`Address: ${host}\n`)
    expectFailure(
      await server('start', '-d', 'data', '-p', '0'),
      1,
      new RegExp(`process ${pid}, at ${host}; 'conclave server restart' gives`),
    )

    const { stderr } = await server('restart', '-d', 'data', '-p', '0')
    expect(stderr).toMatch(/which listens on 127\.0\.0\.1:\d+\.$/m)
    expect(stderr).toContain(
      "Warning: only you could connect to this server before; after 'conclave server stop'",
    )
    await using other = await connect('data')
    await other.create('/a')
    expect(await zk.exists('/a')).not.toBeNull()
  })

  test.each(['its socket', 'a port'])(
    'stop - programs renew a server with %s on the socket, and keep their sessions',
    async before => {
      await using zk = await ZooKeeper.connect(`embedded:${path('data')}`, LONG_SESSION)
      await zk.create('/mine', '', { mode: 'ephemeral' })
      if (before === 'a port') await server('restart', '-d', 'data', '-p', '0')
      const old = addressOf('data')
      expect(await server('stop', '-d', 'data')).toMatchObject({ code: 0 })
      expect(await zk.exists('/mine')).not.toBeNull()
      const { pid, host } = addressOf('data')
      killAtExit(pid)
      expect([pid === old.pid, host]).toEqual([false, path('data/conclave-server.sock')])
    },
  )

  test('death - programs that use the folder restart the server with its settings, or on the socket', async () => {
    writeFileSync(path('zoo.cfg'), 'dataDir=data\nadmin.enableServer=false\ntickTime=1500')
    const free = await freePort()
    await server('start', '--config', 'zoo.cfg', '-p', String(free))
    const kill = async (): Promise<void> => {
      const { pid } = addressOf('data')
      process.kill(pid, 'SIGKILL')
      await eventually(() => !isAlive(pid), { what: 'the end of the server' })
    }
    await kill()
    await using zk = await ZooKeeper.connect(`embedded:${path('data')}`, LONG_SESSION)
    killAtExit(addressOf('data').pid)
    expect(addressOf('data')).toMatchObject({ host: '127.0.0.1', port: free })
    // The maximum: 20 ticks, as the configuration defines them.
    expect(zk.session.negotiatedTimeoutMs).toBe(30_000)
    await zk.close()

    await kill()
    await using squatter = await EmbeddedServerProcess.start({ port: free })
    await using next = await ZooKeeper.connect(`embedded:${path('data')}`, LONG_SESSION)
    const { pid, host } = addressOf('data')
    killAtExit(pid)
    expect(host).toBe(path('data/conclave-server.sock'))
    expect(squatter.process.isRunning).toBe(true)
    await next.close()
    await server('stop', '-d', 'data')
  })

  test('restart - moves a foreground server to the background', async () => {
    writeFileSync(path('zoo.cfg'), 'dataDir=data\nclientPort=0\nadmin.enableServer=false\ninitLimit=1')
    const args = ['server', '--config', 'zoo.cfg']
    const foreground = startConclave(args, { cwd: folder.path })
    await eventually(() => foreground.stderr.includes('Ctrl-C ends it'))
    expect(foreground.stderr).toMatch(/^Warning: initLimit has no effect/)
    const { code, stderr } = await server('restart', '-d', 'data')
    expect(code).toBe(0)
    expect(stderr).toMatch(/^Warning: initLimit has no effect/)
    expect(await foreground.ended).toEqual<ProcessEnd>({ code: 0, signal: null })
    expect(isAlive(addressOf('data').pid)).toBe(true)
  })

  test('restart - refuses a server with unknown settings', async () => {
    await using library = await EmbeddedServerProcess.start()
    const restart = await server('restart', '-d', library.dataDir)
    expectFailure(restart, 2, new RegExp(`it is not known how .* was started \\(process ${library.pid}, at `))
    expect(library.process.isRunning).toBe(true)
  })
})
