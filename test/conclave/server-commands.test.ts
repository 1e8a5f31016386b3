import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { ownIdentity } from '@conclave/core'
import { EmbeddedServerProcess, eventually, freePort, testCertificates, TestProcess } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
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
  read,
  server,
  statusOf,
  useServerFolder,
} from './support/server-commands.ts'

/** With this code, a server never listens, but its process stays alive. */
const NEVER_LISTENS = `
  require('node:net').Server.prototype.listen = function () {
    setInterval(() => {}, 1e6)
    return this
  }`

useServerFolder()

describe('conclave server - start, stop, status', () => {
  test('start, status and stop - one life of a server', async () => {
    const start = await server('start', '-d', 'data', '-p', '0')
    expect(start).toMatchObject({ code: 0, stdout: '' })
    const { pid, port } = await statusOf('-d', 'data')
    expect(start.stderr).toBe(
      `Started process ${pid}, which listens on 127.0.0.1:${port}.\n` +
        OPEN +
        `Its data is in ${path('data')}, its log in ${path('data/conclave-server.log')}.\n`,
    )
    const zk = await connect('data')
    await zk.create('/a', 'kept')

    const second = await server('start', '-d', 'data', '-p', '0')
    const runs = `a server already runs on ${path('data')}: process ${pid}, at 127.0.0.1:${port}`
    expect(second).toEqual({ code: 1, stdout: '', stderr: `conclave: ${runs}\n` })

    const status = await server('status', '-d', 'data')
    expect(status).toMatchObject({ code: 0, stderr: '' })
    expect(status.stdout.replace(/^Uptime: .* s$/m, 'Uptime: ...').split('\n')).toEqual([
      'Server: running',
      `Process: ${pid}`,
      `Address: 127.0.0.1:${port}`,
      'Uptime: ...',
      'Mode: standalone',
      'Sessions: 1',
      'Node count: 6',
      'Zxid: 0x2',
      `Data: ${path('data')}`,
      '',
    ])
    expect(await statusOf('-d', 'data')).toEqual({
      state: 'running',
      dataDir: path('data'),
      pid,
      host: '127.0.0.1',
      port,
      startedAt: expect.stringMatching(/^\d{4}-.*Z$/) as string,
      uptimeMs: expect.any(Number) as number,
      mode: 'standalone',
      sessions: 1,
      znodes: 6,
      zxid: '0x2',
    })
    await zk.close()

    const stop = await server('stop', '-d', 'data')
    expect(stop).toMatchObject({ code: 0, stderr: `Stopped process ${pid}, which served ${path('data')}.\n` })
    expect(isAlive(pid)).toBe(false)
    expect(existsSync(path('data/conclave-server.json'))).toBe(false)
    const again = await server('stop', '-d', 'data')
    expect(again).toEqual({ code: 0, stdout: '', stderr: `No server runs on ${path('data')}.\n` })
    expectFailure(await server('status', '-d', 'data'), 1, /no server runs on .*data$/m)
    const json = await server('status', '--json', '-d', 'data')
    expect(json).toMatchObject({ code: 1, stderr: '' })
    expect(JSON.parse(json.stdout)).toEqual({ state: 'stopped', dataDir: path('data') })
  })

  test('two simultaneous starts - one succeeds, and the other reports it', async () => {
    const args = [BIN, 'server', 'start', '-d', 'data', '-p', '0']
    const two = [1, 2].map(() => new TestProcess(process.execPath, args, { cwd: folder.path }))
    const codes = (await Promise.all(two.map(({ ended }) => ended))).map(({ code }) => code)
    const { pid } = addressOf('data')
    endWithTest(pid)
    expect(new Set(codes)).toEqual(new Set([0, 1]))
    const loser = two.find(({ stderr }) => stderr.startsWith('conclave: '))
    expect(loser?.stderr).toMatch(new RegExp(`^conclave: a server already runs on .*data: process ${pid}, `))
  })

  test('kill -9 - the death is noticed, and the old address and lock files do not disturb', async () => {
    await server('start', '-d', 'data', '-p', '0')
    const { pid, port } = addressOf('data')
    const zk = await connect('data')
    await zk.create('/a')
    await zk.detach()
    process.kill(pid, 'SIGKILL')
    await eventually(() => !isAlive(pid))
    expectFailure(await server('status', '-d', 'data'), 1, /no server runs on/)
    expect(await server('stop', '-d', 'data')).toMatchObject({ code: 0 })
    expect(await server('start', '-d', 'data', '-p', String(port))).toMatchObject({ code: 0 })
    const next = await connect('data')
    expect(await next.exists('/a')).not.toBeNull()
    await next.close()
  })

  test('an outdated address file - another process with the same pid is not stopped', async () => {
    mkdirSync(path('data'))
    const record = { ...ownIdentity(), host: '127.0.0.1', port: 1, incarnation: 'before the power failure/1' }
    writeFileSync(path('data/conclave-server.json'), JSON.stringify(record))
    expect(await server('stop', '-d', 'data')).toMatchObject({ code: 0 })
    expectFailure(await server('status', '-d', 'data'), 1, /no server runs on/)
    writeFileSync(path('data/conclave-server.json'), '\0\0\0\0')
    expect(await server('stop', '-d', 'data')).toMatchObject({ code: 0 })
    expect(await server('start', '-d', 'data', '-p', '0')).toMatchObject({ code: 0 })
  })

  test('a server that hangs - status shows its process and that it does not answer', async () => {
    await server('start', '-d', 'data', '-p', '0')
    const { pid, port } = addressOf('data')
    process.kill(pid, 'SIGSTOP')
    const status = await server('status', '-d', 'data')
    expect(status).toMatchObject({ code: 1, stderr: '' })
    expect(status.stdout).toContain(
      `Server: its process lives, but does not answer\nProcess: ${pid}\nAddress: 127.0.0.1:${port}\n`,
    )
    process.kill(pid, 'SIGCONT')
    expect(await statusOf('-d', 'data')).toMatchObject({ state: 'running' })
  })

  test('a server that dies while status waits for it - status says that none runs', async () => {
    await server('start', '-d', 'data', '-p', '0')
    const { pid, port } = addressOf('data')
    process.kill(pid, 'SIGSTOP')
    const status = server('status', '-d', 'data')
    const established = `:${port.toString(16).toUpperCase().padStart(4, '0')} 01 `
    await eventually(() => readFileSync('/proc/net/tcp', 'utf8').includes(established))
    process.kill(pid, 'SIGKILL')
    expectFailure(await status, 1, /no server runs on/)
  })

  test('foreground - stop ends it, whatever started it', async () => {
    for (const args of [['server'], ['server', 'start-foreground']]) {
      const foreground = startConclave([...args, '-d', 'data', '-p', '0'], {
        cwd: folder.path,
      })
      await eventually(() => foreground.stderr.includes('Ctrl-C ends it'))
      expect(addressOf('data').pid).toBe(foreground.pid)
      expect((await server('stop', '-d', 'data')).code).toBe(0)
      expect(await foreground.ended).toEqual({ code: 0, signal: null })
    }
    await using library = await EmbeddedServerProcess.start()
    expect((await server('stop', '-d', library.dataDir)).code).toBe(0)
    expect(await library.process.ended).toEqual({ code: 0, signal: null })
  })
})

describe('conclave server - while it starts', () => {
  function startHanging(): TestProcess {
    writeFileSync(path('never-listens.cjs'), NEVER_LISTENS)
    return startConclave(['server', 'start', '-d', 'data'], {
      cwd: folder.path,
      env: { NODE_OPTIONS: `--require ${path('never-listens.cjs')}` },
    })
  }

  /** Resolves to the process that has locked the folder, but does not listen. */
  async function starting(): Promise<number> {
    return eventually(async () => {
      const { state, pid } = await statusOf('-d', 'data')
      return state === 'notListening' && pid
    })
  }

  test('Ctrl-C - also ends the cluster that was started for the job', async () => {
    const start = startHanging()
    const pid = await starting()
    start.signal('SIGINT')
    expect(await start.ended).toEqual({ code: 130, signal: null })
    expect(isAlive(pid)).toBe(false)
    expect(start.stderr).not.toMatch(/Error|conclave:/)
  })

  test('status, start and stop - recognise a server that is starting', async () => {
    const start = startHanging()
    const pid = await starting()
    const status = await server('status', '-d', 'data')
    expect(status.code).toBe(1)
    expect(status.stdout).toMatch(/^Server: its process lives, but does not listen/)
    const second = await server('start', '-d', 'data', '-p', '0')
    expectFailure(second, 1, new RegExp(`already runs on .*: process ${pid}, which does not listen`))
    expectFailure(await server('restart', '-d', 'data'), 2, /it is not known how the server/)
    expect((await server('stop', '-d', 'data')).code).toBe(0)
    expect(isAlive(pid)).toBe(false)
    expect(await start.ended).toEqual({ code: 1, signal: null })
    expect(start.stderr).toContain('conclave: the server cannot start: SIGTERM ended it\n')
  })
})

describe('conclave server - what cannot be', () => {
  test('a port in use - the cause, in one sentence', async () => {
    await using other = await EmbeddedServerProcess.start()
    const { port } = other.endpoint
    const start = await server('start', '-d', 'data', '-p', String(port))
    expectFailure(
      start,
      1,
      new RegExp(
        `^conclave: the server cannot start: cannot listen on 127\\.0\\.0\\.1:${port}: the port is in use`,
      ),
    )
    expect((await server('stop', '-d', 'data')).stderr).toMatch(/^No server runs/)
  })

  test('unusable folders - are reported and not changed', async () => {
    writeFileSync(path('file'), 'mine')
    mkdirSync(path('documents'))
    writeFileSync(path('documents/letter.txt'), 'mine')
    expectFailure(await server('start', '-d', 'file'), 2, /file is not a folder/)
    expectFailure(await server('start', '-d', '/proc/conclave'), 2, /\/proc\/conclave cannot be made/)
    for (const command of ['start', 'stop', 'restart', 'status']) {
      expectFailure(
        await server(command, '-d', 'documents'),
        2,
        /documents is not the data folder of a server/,
      )
    }
    expectFailure(
      await server('start', '-d', 'data', '--log', 'no/log'),
      2,
      /cannot write the log .*no\/log \(ENOENT\)/,
    )
    expect(existsSync(path('documents/conclave-server.log'))).toBe(false)
  })
})

describe('conclave server - zoo.cfg', () => {
  function configure(...lines: string[]): void {
    writeFileSync(path('zoo.cfg'), ['dataDir=data', 'admin.enableServer=false', ...lines].join('\n'))
  }

  test('configuration - its folder and port are used, and its warnings are shown without secrets', async () => {
    const port = await freePort()
    configure(`clientPort=${port}`, 'initLimit=5', 'SASLAuthenticationProvider.superPassword=hunter2')
    const start = await server('--config', 'zoo.cfg', 'start', '--log', 'server.log')
    expect(start.code).toBe(0)
    expect(start.stderr).toMatch(/^Warning: initLimit has no effect: it concerns ensembles/)
    expect(start.stderr).toContain(`its log in ${path('server.log')}.\n`)
    const status = await server('status', '--config', 'zoo.cfg')
    expect(status.stdout).toContain(`Address: 127.0.0.1:${port}\n`)
    expect(read('server.log')).toContain('initLimit has no effect')
    const restart = await server('restart', '--config', 'zoo.cfg')
    expect(restart.code).toBe(0)
    for (const text of [
      ...[start, status, restart].map(({ stdout, stderr }) => stdout + stderr),
      ...['server.log', 'data/conclave-server.json', 'data/conclave-server.settings'].map(read),
    ]) {
      expect(text).not.toContain('hunter2')
    }
  })

  test('--port and --data-dir - override the configuration', async () => {
    configure(`clientPort=${await freePort()}`)
    const port = await freePort()
    expect((await server('start', '--config', 'zoo.cfg', '-d', 'other', '-p', String(port))).code).toBe(0)
    expect(await statusOf('-d', 'other')).toMatchObject({ state: 'running', port })
    expect(await statusOf('--config', 'zoo.cfg')).toMatchObject({ state: 'stopped' })
  })

  test('a wrong configuration - is reported, and the running server continues', async () => {
    configure('clientPort=0')
    await server('start', '--config', 'zoo.cfg')
    const { pid } = addressOf('data')
    configure('clientPort=many')
    const sentence = /^conclave: line 3 of .*zoo\.cfg: clientPort must be a whole number, not "many"$/m
    expectFailure(await server('restart', '-d', 'data'), 2, sentence)
    expectFailure(await server('restart', '--config', 'zoo.cfg'), 2, sentence)
    configure('clientPort=0')
    expectFailure(await server('restart', '-d', 'data', '--log', 'no/log'), 2, /cannot write the log/)
    configure('clientPort=many')
    expect(await statusOf('-d', 'data')).toMatchObject({ state: 'running', pid })
    expect((await server('stop', '--config', 'zoo.cfg')).code).toBe(0)
    expectFailure(await server('start', '--config', 'zoo.cfg'), 2, sentence)
    expectFailure(
      await server('start', '--config', 'none.cfg'),
      2,
      /cannot read the configuration .*none\.cfg \(ENOENT\)/,
    )
  })

  test("only TLS - status connects with the server's certificate, and omits what is not allowed", async () => {
    const { authority, server: own } = testCertificates()
    writeFileSync(path('server.pem'), `${own.key}\n${own.cert}`)
    writeFileSync(path('ca.pem'), authority.cert)
    const tls = ['secureClientPort=0', 'ssl.keyStore.location=server.pem', 'ssl.trustStore.location=ca.pem']
    configure(...tls)
    expect((await server('start', '--config', 'zoo.cfg')).stderr).toMatch(/^Started process/)
    const running = { state: 'running', mode: 'standalone', sessions: 0 }
    expect(await statusOf('-d', 'data')).toMatchObject(running)
    configure(...tls, 'client.certReload=true')
    expect(await statusOf('-d', 'data')).toMatchObject(running)
    configure('secureClientPort=0')
    const { code, stdout } = await server('status', '-d', 'data')
    expect(code).toBe(0)
    expect(stdout).toMatch(/^Server: running$/m)
    expect(stdout).not.toMatch(/^Mode/m)
  })

  test('disabled four-letter words - status omits what they would report', async () => {
    configure('clientPort=0', '4lw.commands.whitelist=srvr')
    await server('start', '--config', 'zoo.cfg')
    const { code, stdout } = await server('status', '-d', 'data')
    expect(code).toBe(0)
    expect(stdout).toMatch(/^Mode: standalone$/m)
    expect(stdout).not.toMatch(/^Sessions/m)
  })
})
