import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { EmbeddedServerProcess, eventually, TemporaryFolder } from '@conclave/testing'
import { ZooKeeper } from 'conclave'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { runConclave, startConclave } from '../support/conclave.ts'

const schemas = `
// A command must end although this keeps its process alive.
setInterval(() => {}, 60_000)
const validate = value =>
  value.maxUsers > 0 ? { value } : { issues: [{ message: 'must be positive', path: ['maxUsers'] }] }
export const limits: object = { '~standard': { version: 1, vendor: 'test', validate } }
export const other = 1`

let server: EmbeddedServerProcess
let folder: TemporaryFolder
let zk: ZooKeeper

beforeAll(async () => {
  folder = new TemporaryFolder()
  server = await EmbeddedServerProcess.start({ tickTimeMs: 500 })
  zk = await ZooKeeper.connect(server.connectString)
  writeFileSync(join(folder.path, 'schemas.ts'), schemas)
})

afterAll(async () => {
  await zk.close()
  await server.close()
  await folder.remove()
})

function options(env: Record<string, string> = {}) {
  return { cwd: folder.path, env: { CONCLAVE_CONNECT: server.connectString, TMPDIR: folder.path, ...env } }
}

const config = (args: readonly string[], env = {}) => runConclave(['config', ...args], options(env))
const watch = (...args: string[]) => startConclave(['config', 'watch', ...args], options())

describe('conclave config watch with a failing program', () => {
  /** Prints its value, and fails unless a file has that name. */
  const RELOAD = ['--', 'sh', '-c', 'read value; echo $value; test -e "ok-$value" # s3cret']
  const rejectionsOf = async name => JSON.parse((await config(['get', name, '--json'])).stdout).rejections
  const store = async (name, value) => {
    await zk.ensurePath(`/config/${name}`)
    await zk.setData(`/config/${name}`, value)
  }

  test.each([
    ['retry', ['--retry'], '11'],
    ['defaults', [], '12'],
  ])('with %s, it repeats until it succeeds or the value changes', async (name, flags, value) => {
    await store(name, '10')
    const watcher = watch(name, ...flags, ...RELOAD)
    await eventually(() => watcher.stdout.startsWith('10\n10\n'))
    await store(name, value)
    await eventually(() => watcher.stdout.includes(value))
    await eventually(async () => (await rejectionsOf(name))?.count === 1)
    writeFileSync(join(folder.path, `ok-${value}`), '')
    await eventually(async () => (await rejectionsOf(name)) === undefined)
    expect(watcher.stdout).toMatch(new RegExp(`^(10\n)+(${value}\n){2,}$`))

    await store(name, '13')
    await eventually(() => watcher.stdout.includes('13'))
    expect(await watcher.terminate(60_000)).toEqual({ code: 0, signal: null })
  })

  test('with --no-retry, it runs once per value, and the views show the failure', async () => {
    const name = 'once'
    await store(name, '20')
    const watcher = watch(name, '--no-retry', ...RELOAD)
    await eventually(async () => (await rejectionsOf(name)) !== undefined)
    const { stderr } = await config(['list'])
    expect(stderr).toContain("the program of 'config watch' has failed: it has ended with exit code 1")
    expect(stderr).not.toContain('s3cret')
    // The second watcher repeats its program twice, which gives the first watcher time to repeat too.
    const repeater = watch(name, '--retry', ...RELOAD)
    await eventually(() => repeater.stdout.startsWith('20\n20\n20\n'))
    await Promise.all([watcher, repeater].map(each => each.terminate(60_000)))
    expect(watcher.stdout).toBe('20\n')
    expect(await rejectionsOf(name)).toBeUndefined()
  })
})

describe('conclave config', () => {
  test(
    'watch - it runs a program at the start and after each change, and prints values without one',
    { tags: ['quick'] },
    async () => {
      await zk.ensurePath('/config')
      await zk.create('/config/motd', '"one"')
      const printing = watch('motd')
      const running = watch('motd', '--', 'sh', '-c', 'read value; echo "got $value"; exit 3')
      for (const value of ['one', 'two', 'three']) {
        await zk.setData('/config/motd', JSON.stringify(value))
        await eventually(
          () => printing.stdout.endsWith(`"${value}"\n`) && running.stdout.endsWith(`got "${value}"\n`),
          {
            what: value,
          },
        )
      }
      expect(running.stderr).toContain('it has ended with exit code 3')
      await zk.setData('/config/motd', 'nonsense')
      await eventually(() => printing.stderr.includes('/config/motd is invalid: the data are not JSON'), {
        what: 'the problem',
      })
      for (const each of [printing, running]) {
        each.signal('SIGINT')
        expect(await each.ended).toEqual({ code: 0, signal: null })
      }
    },
  )

  test("edit - the user's editor changes the value, and a text that cannot be stored is kept", async () => {
    const set = await config(['set', 'limits', '{"maxUsers":100}', '--schema', 'schemas.ts#limits'])
    expect(set).toMatchObject({ code: 0 })
    const edited = await config(['edit', 'limits'], { EDITOR: 'sed -i.bak s/100/200/' })
    expect(edited).toMatchObject({ code: 0 })
    expect(String((await zk.getData('/config/limits')).data)).toBe('{"maxUsers":200}')
    const refused = await config(['edit', 'limits', '--schema', 'schemas.ts#limits'], {
      EDITOR: 'sed -i.bak s/200/-1/',
    })
    expect(refused).toMatchObject({ code: 2 })
    const [, file] = /Your text is in (.*)\.\n/.exec(refused.stderr) ?? []
    expect(readFileSync(file!, 'utf8')).toContain('"maxUsers": -1')
    expect(refused.stderr).toContain('conclave: /config/limits is invalid: maxUsers: must be positive\n')
  })

  test.each([
    [['set', 'a//b', 'x=1'], /'\/config\/a\/\/b' cannot name a configuration: a path must not contain \/\//],
    [['set', 'limits', 'maxUsers'], /'maxUsers' is neither JSON nor a field/],
    [['set', 'limits', 'x=1', '--schema', 'schemas.ts#other'], /schemas.ts exports no schema 'other'/],
    [['set', 'limits', '--file', 'missing.json'], /cannot read missing.json \(ENOENT\)/],
    [['rollback', 'limits', '7'], /It must be a version such as 0x2f/],
  ])('invalid input - one sentence and exit code 2: %j', async (args, sentence) => {
    const refused = await config(args)
    expect(refused).toMatchObject({ code: 2 })
    expect(refused.stderr).toMatch(sentence)
    expect(refused.stderr).not.toMatch(/\n\s+at /)
  })
})
