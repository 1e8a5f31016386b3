import { eventually, freePort, killAtExit, TemporaryFolder } from '@conclave/testing'
import { chmod, cp, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { test } from 'vitest'
import { engines } from '../../support/engines.ts'
import { program } from '../../support/programs.ts'
import { run, serveConsul } from './support.ts'

const IS_ROOT = process.getuid?.() === 0
const SLOW = { timeoutMs: 100_000, everyMs: 250 }

/** Returns the folder of the commands. PostgreSQL refuses to run as root, and `nobody` may be unable to enter this clone. */
async function commandsIn(folder: string): Promise<string> {
  const commands = dirname(program('patroni'))
  if (!IS_ROOT) return commands
  await chmod(folder, 0o777)
  await cp(dirname(commands), join(folder, 'programs'), { recursive: true, verbatimSymlinks: true })
  return join(folder, 'programs', 'run')
}

async function startPatroni(
  name: string,
  folder: string,
  commands: string,
  consul: { host: string; token: string },
) {
  const [api, postgres] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`]
  const dataDir = join(folder, name)
  const config = {
    scope: 'pg',
    name,
    restapi: { listen: api, connect_address: api },
    consul: { ...consul, register_service: true, service_check_interval: '1s' },
    bootstrap: {
      dcs: { ttl: 20, loop_wait: 2, retry_timeout: 8 },
      initdb: ['no-sync', { auth: 'trust' }, { locale: 'C' }],
    },
    postgresql: {
      listen: postgres,
      connect_address: postgres,
      data_dir: dataDir,
      bin_dir: commands,
      pgpass: join(folder, `${name}.pgpass`),
      authentication: { superuser: { username: 'postgres' }, replication: { username: 'postgres' } },
      basebackup: [{ checkpoint: 'fast' }, 'no-sync'],
      parameters: { unix_socket_directories: '', fsync: 'off', shared_buffers: '8MB' },
    },
    watchdog: { mode: 'off' },
  }
  const file = join(folder, `${name}.yml`)
  await writeFile(file, JSON.stringify(config))
  const asNobody = IS_ROOT ? ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'] : []
  const [command, ...args] = [...asNobody, join(commands, 'patroni'), file]
  const patroni = run(command!, args, { cwd: folder, env: { HOME: folder } })
  let forget = (): void => {}
  const postmaster = () => readFile(join(dataDir, 'postmaster.pid'), 'utf8').then(parseInt, () => undefined)

  /** Ends Patroni and PostgreSQL as a power failure would. PostgreSQL is no child of Patroni. */
  const crash = async () => {
    patroni.signal('SIGKILL')
    const pid = await postmaster()
    // The number is negative during initdb.
    if (pid !== undefined && pid > 0) process.kill(pid, 'SIGQUIT')
    await patroni.ended
    await eventually(async () => (await postmaster()) === undefined)
    forget()
  }
  return {
    /** Resolves with the timeline of PostgreSQL. */
    async becomes(role: string): Promise<number> {
      const timeline = await eventually(async () => {
        const status = await (await fetch(`http://${api}/patroni`)).json()
        return status.state === 'running' && status.role === role && status.timeline
      }, SLOW).catch((cause: unknown) => Promise.reject(new Error(patroni.stderr, { cause })))
      forget()
      forget = killAtExit((await postmaster())!)
      return timeline
    },
    crash,
    [Symbol.asyncDispose]: crash,
  }
}

for (const engine of engines) {
  test.concurrent(
    `patroni - the replica takes over when the primary's host dies with its serving process, on ${engine.name}`,
    { tags: ['patroni', ...engine.tags] },
    async ({ expect }) => {
      await using server = await engine.start()
      await using a = await serveConsul(server.connectString)
      await using b = await serveConsul(server.connectString)
      await using folder = new TemporaryFolder()
      const commands = await commandsIn(folder.path)
      const start = (name: string, { address, server }: typeof a) =>
        startPatroni(name, folder.path, commands, { host: address, token: server.token })
      const hasRole = (tag: string, id: string) =>
        eventually(async () => (await b.passing('pg', `&tag=${tag}`)).join() === id, {
          ...SLOW,
          what: `${id} as ${tag}`,
        })

      await using first = await start('first', a)
      expect(await first.becomes('master')).toBe(1)
      await using second = await start('second', b)
      await second.becomes('replica')
      await hasRole('primary', 'pg/first')
      await hasRole('replica', 'pg/second')
      expect((await b.get('kv/service/pg/leader?raw')).text).toBe('first')

      await Promise.all([first.crash(), a.close()])
      await hasRole('primary', 'pg/second')
      expect((await b.get('kv/service/pg/leader?raw')).text).toBe('second')
      await eventually(async () => (await second.becomes('master')) === 2, SLOW)
      expect((await b.get('kv/service/pg/members/?keys')).json).toEqual(['service/pg/members/second'])
    },
  )
}
