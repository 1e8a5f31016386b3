import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  existsSync,
  lchownSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { createServer, type AddressInfo, type Server } from 'node:net'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { eventually, killAtExit, TemporaryFolder, TestProcess } from '@conclave/testing'
import { EmbeddedEngine, ZooKeeper } from 'conclave'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { BIN, runConclave, startConclave } from '../support/conclave.ts'

/** Only root can act as another user. */
const isRoot = process.getuid?.() === 0
const ATTACKER = 54_321

let temporary: TemporaryFolder
let umask: number
const path = (...names: string[]): string => join(temporary.path, ...names)

beforeEach(() => {
  temporary = new TemporaryFolder()
  // Lets the attacker enter this folder.
  chmodSync(temporary.path, 0o755)
  // The server must not rely on the usual umask, which denies others the right to write.
  umask = process.umask(0)
})
afterEach(async () => {
  process.umask(umask)
  await temporary.remove()
})

describe('embedded server - what other users can reach', () => {
  const socketIn = (folder: string): string => join(folder, 'conclave-server.sock')

  /** Returns what happens if another user connects. Without root, the file modes show it. */
  async function attack(socket: string): Promise<string> {
    if (!isRoot) {
      const canEnter = (lstatSync(dirname(socket)).mode & 0o001) !== 0
      return canEnter && (lstatSync(socket).mode & 0o002) !== 0 ? 'connected' : 'EACCES'
    }
    const script = `
      process.chdir('/')
      require('node:net').connect(process.argv[1])
        .on('connect', () => { console.log('connected'); process.exit() })
        .on('error', ({ code }) => console.log(code))`
    const identity = { uid: ATTACKER, gid: ATTACKER, cwd: '/' }
    const attacker = spawn(process.execPath, ['-e', script, socket], identity)
    const [said] = await Promise.all([text(attacker.stdout), once(attacker, 'close')])
    return said.trim()
  }

  async function withServer(folder: string, use: (pid: number) => Promise<void>): Promise<void> {
    const zk = await ZooKeeper.connect(`embedded:${folder}`)
    const { pid } = JSON.parse(readFileSync(join(folder, 'conclave-server.json'), 'utf8')) as { pid: number }
    const forget = killAtExit(pid)
    await use(pid)
    await zk.close()
    await new EmbeddedEngine(folder).stop()
    forget()
  }

  test('attack - the attacker of these tests can connect to an open port', async () => {
    const open = createServer(socket => socket.destroy())
    const socket = path('open')
    await new Promise<void>(listening => open.listen({ path: socket, writableAll: true }, listening))
    expect(await attack(socket)).toBe('connected')
    await new Promise(closed => open.close(closed))
  })

  test('socket - other users cannot connect, even if they can read the folder', async () => {
    mkdirSync(path('open'))
    chmodSync(path('open'), 0o755)
    for (const folder of [path('new'), path('open')]) {
      await withServer(folder, async () => {
        expect(lstatSync(folder).mode & 0o777).toBe(0o700)
        expect(await attack(socketIn(folder))).toBe('EACCES')
        // The socket has a lock of its own, for folders that cannot be closed.
        chmodSync(folder, 0o755)
        expect(await attack(socketIn(folder))).toBe('EACCES')
      })
    }
  })

  test('files - other users can write to no file of a background server', async () => {
    mkdirSync(path('data'), { mode: 0o755 })
    const args = [BIN, 'server', '-d', path('data'), '-p', '0']
    const start = new TestProcess(process.execPath, [...args, 'start'])
    expect(await start.ended).toEqual({ code: 0, signal: null })
    const forget = killAtExit(Number(/^Started process (\d+)/.exec(start.stderr)?.[1]))
    const names = readdirSync(path('data'))
    expect(names).toContain('conclave-server.settings')
    expect(names.filter(name => (lstatSync(path('data', name)).mode & 0o022) !== 0)).toEqual([])
    const stop = new TestProcess(process.execPath, [...args, 'stop'])
    expect(await stop.ended).toEqual({ code: 0, signal: null })
    forget()
  })

  test('ports - the server has none', async () => {
    await withServer(path('data'), async pid => {
      expect(listeningPorts(pid)).toEqual([])
    })
    // Proves that the check can fail.
    await using trap = await listen()
    if (existsSync('/proc/net/tcp')) expect(listeningPorts(process.pid)).toContain(trap.port)
  })
})

describe('embedded server - what other users can plant', () => {
  /** A process that the attacker wants to be ended. */
  let victim: TestProcess
  let trap: Trap

  beforeEach(async () => {
    victim = new TestProcess(process.execPath, ['-e', 'setInterval(() => {}, 1e6); console.log()'])
    await victim.line(() => true)
    trap = await listen()
  })
  afterEach(async () => {
    await victim.kill()
    await trap[Symbol.asyncDispose]()
  })

  /** Gives a file to the attacker. Without root, lets the attacker write to it. */
  function plant(at: string): void {
    if (isRoot) lchownSync(at, ATTACKER, ATTACKER)
    else chmodSync(at, 0o777)
  }

  /** Writes an address file that names the victim as the server, and the attacker's port. */
  function writeAddress(folder: string): string {
    const file = join(folder, 'conclave-server.json')
    const { port } = trap
    const startedAt = new Date().toISOString()
    writeFileSync(file, JSON.stringify({ pid: victim.pid, startedAt, host: '127.0.0.1', port }), {
      mode: 0o600,
    })
    return file
  }

  const PLANTS: Readonly<Record<string, () => string>> = {
    'a folder': () => {
      mkdirSync(path('data'), { mode: 0o755 })
      writeAddress(path('data'))
      plant(path('data'))
      return path('data')
    },
    'an address file in the own folder': () => {
      mkdirSync(path('data'), { mode: 0o755 })
      plant(writeAddress(path('data')))
      return path('data')
    },
    'a link where everybody can write': () => {
      mkdirSync(path('shared'))
      chmodSync(path('shared'), 0o1777)
      mkdirSync(path('data'), { mode: 0o755 })
      writeAddress(path('data'))
      symlinkSync(path('data'), path('shared', 'link'))
      // Without root, the test cannot create a link of another user.
      plant(isRoot ? path('shared', 'link') : path('data'))
      return path('shared', 'link')
    },
  }

  test.each(Object.entries(PLANTS))(
    '%s - no password goes there, and no process ends',
    { tags: ['ci'] },
    async (_what, make) => {
      const folder = make()
      const refused = /belongs to another user|other users can write to/
      const auth = [{ scheme: 'digest', auth: 'me:secret' }]
      await expect(ZooKeeper.connect(`embedded:${folder}`, { auth })).rejects.toThrow(refused)
      await expect(new EmbeddedEngine(folder).stop()).rejects.toThrow(refused)
      for (const command of ['stop', 'start', 'restart']) {
        const ended = startConclave(['server', command, '-d', folder])
        expect(await ended.ended).toEqual({ code: 2, signal: null })
        expect(ended.stderr).toMatch(refused)
      }
      expect(trap.heard).toBe('')
      expect(victim.isRunning).toBe(true)
      expect(readdirSync(folder)).toEqual(['conclave-server.json'])

      // Reading is harmless, and root may check the servers of others.
      const status = await runConclave(['server', 'status', '-d', folder])
      expect(status.code).toBe(isRoot ? 0 : 2)
    },
  )

  test('links to files - a server in the foreground warns of the folder, and overwrites none', async () => {
    for (const name of ['conclave-server.settings', 'conclave-server.json.tmp']) {
      const folder = path(name)
      mkdirSync(folder)
      writeFileSync(path('mine'), 'mine')
      symlinkSync(path('mine'), join(folder, name))
      plant(folder)
      const server = startConclave(['server', '-d', folder, '-p', '0'])
      await eventually(() => !server.isRunning || server.stderr.includes('Ctrl-C ends it'))
      await server.terminate()
      expect(server.stderr).toMatch(/^Warning: (.* belongs to another user|other users can write to)/)
      expect(readFileSync(path('mine'), 'utf8')).toBe('mine')
    }
  })

  test('the trap - works if the folder belongs to the user', async () => {
    mkdirSync(path('data'), { mode: 0o700 })
    writeAddress(path('data'))
    const stop = startConclave(['server', 'stop', '-d', path('data')])
    expect(await stop.ended).toEqual({ code: 0, signal: null })
    expect(await victim.ended).toEqual({ code: null, signal: 'SIGTERM' })
    expect(trap.heard).toBe('srvr')
  })
})

interface Trap extends AsyncDisposable {
  readonly port: number
  /** Everything that was sent to this port. */
  readonly heard: string
}

/** Answers like a server, and stores what it receives. */
async function listen(): Promise<Trap> {
  let heard = ''
  const server: Server = createServer(socket => {
    socket.on('error', () => {})
    socket.on('data', bytes => {
      heard += bytes.toString('latin1')
      socket.end('imok')
    })
  })
  await new Promise<void>(listening => server.listen(0, '127.0.0.1', listening))
  return {
    port: (server.address() as AddressInfo).port,
    get heard() {
      return heard
    },
    [Symbol.asyncDispose]: () => new Promise<void>(closed => server.close(() => closed())),
  }
}

/** Returns the TCP ports of a process, if the system reports them. */
function listeningPorts(pid: number): number[] {
  const tables = ['/proc/net/tcp', '/proc/net/tcp6'].filter(table => existsSync(table))
  if (tables.length === 0) return []
  const folder = `/proc/${pid}/fd`
  const links = readdirSync(folder).map(name => {
    try {
      return readlinkSync(join(folder, name))
    } catch {
      return ''
    }
  })
  // See proc(5): the second field is the local address, the fourth the state (0A: listening), the tenth the inode.
  return tables
    .flatMap(table => readFileSync(table, 'utf8').split('\n').slice(1))
    .map(line => line.trim().split(/\s+/))
    .filter(([, , , state, , , , , , inode]) => state === '0A' && links.includes(`socket:[${inode}]`))
    .map(([, local]) => Number.parseInt(local!.split(':')[1]!, 16))
}
