import { rmSync } from 'node:fs'
import { eventually, freePort } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { useLinkedHosts } from './linked-hosts.ts'
import { isRunning, web } from './scene.ts'

const openHosts = useLinkedHosts()

/** Writes a line to `terms` for each term. `work` is the rest of its lead function. */
const shop = (version: string, work = '', preferReady = false): string => `
import { appendFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { connectCluster } from 'conclave'
const server = createServer((_, response) => response.end('${version}')).listen(process.env.PORT, '127.0.0.1')
const shop = (await connectCluster({ closeOnSignal: true })).service(process.env.CONCLAVE_CLUSTER)
await shop.register(server, { noticeMs: 0 })
await shop.lead(async () => {
  appendFileSync(new URL('../terms', import.meta.url), '${version} ' + process.pid + '\\n')
  ${work}
}, { preferReady: ${preferReady} }).catch(() => {})`

const apps = (programs: Record<string, string>): Record<string, string> =>
  Object.fromEntries(Object.entries(programs).map(([release, text]) => [`${release}/app.cjs`, text]))
const VERSIONS = apps({ v1: web("'one'"), v2: web("'two'"), bad: 'process.exit(3)' })

test.each([false, true])(
  'leader trial - the old leader leads again if the new version fails as leader (preferReady: %s)',
  { tags: ['ci'] },
  async preferReady => {
    const { up, link, restart, untilUp, lines, answers } = await openHosts({
      'v1/app.mjs': shop('one', '', preferReady),
      'v2/app.mjs': shop('two', '', preferReady),
      'bad/app.mjs': shop('bad', "throw Object.assign(new Error('secret'), { code: 'BOOM' })", preferReady),
    })
    up('-n 2 -- node app.mjs')
    await untilUp(2)
    const [leader] = await eventually(() => lines('terms').length > 0 && lines('terms'))
    link('bad')
    const { code, text } = await restart('--trial 1s')
    expect([code, text]).toEqual([
      1,
      expect.stringMatching(/rejected with Error \(BOOM\)\. Now 2 replicas run v1 on/),
    ])
    expect(lines('terms')).toEqual([leader, expect.stringMatching(/^bad /), leader])
    expect(await answers()).toEqual(['one', 'one'])
    link('v2')
    const second = await restart()
    expect(second, second.text).toMatchObject({ code: 0, text: expect.not.stringContaining('no trial') })
    expect(lines('terms').slice(3)).toEqual([expect.stringMatching(/^two /)])
  },
)

test('leader trial - is skipped with a warning if the replacement is no candidate', async () => {
  const { up, link, restart, untilUp, copies } = await openHosts({
    'v1/app.mjs': shop('one'),
    'v2/app.mjs': shop('two').replace(/await shop.lead[^]*/, ''),
  })
  up('-n 1 -- node app.mjs')
  await untilUp(1)
  await eventually(async () => (await copies())[0]!.leads)
  link('v2')
  expect(await restart()).toEqual({
    code: 0,
    text: expect.stringContaining('its replacement is no candidate'),
  })
})

test(
  'rollback - every host returns to the good release if the last host fails',
  { tags: ['ci'] },
  async () => {
    const { up, link, restart, untilUp, answers, cluster } = await openHosts(VERSIONS, ['a', 'b'])
    const agents = ['a', 'b'].map(host => up('-n 1 -- node app.cjs', host))
    await untilUp(2)
    const last = (await cluster.status()).agents.toSorted((a, b) => (a.agentId < b.agentId ? -1 : 1)).at(-1)!
    link('v2')
    link('bad', [last.pid === agents[0]!.pid ? 'a' : 'b'])
    expect(await restart()).toEqual({
      code: 1,
      text: expect.stringMatching(/exit code 3\. Now 2 replicas run v1 on/),
    })
    expect(await answers()).toEqual(['one', 'one'])
    expect((await cluster.status()).programs).toMatchObject([{ restarts: 2, problem: undefined }])
  },
)

test('rollback - healing, scaling and a new agent use the good release, until a restart accepts another', async () => {
  const { up, link, restart, untilUp, answers, copies, cluster } = await openHosts(VERSIONS)
  const first = up('-n 1 -- node app.cjs')
  const [crashed] = await untilUp(1)
  link('bad')
  expect((await restart()).code).toBe(1)
  process.kill(crashed!.pid!, 'SIGKILL')
  await cluster.scale(2, { name: 'web' })
  const old = await untilUp(2, [crashed!])
  expect(await answers()).toEqual(['one', 'one'])
  await first.terminate()
  const second = up('-n 1 -- node app.cjs')
  await untilUp(2, old)
  expect([await answers(), second.stderr]).toEqual([['one', 'one'], expect.stringContaining('was rejected')])
  link('v2')
  expect((await restart()).code).toBe(0)
  const release = { folder: 'v2', restartId: expect.any(String) }
  expect(await copies()).toMatchObject([{ release }, { release }])
})

test('rollback - a lost caller undoes its restart, also without an overlap', async () => {
  const { up, link, conclave, untilUp, answers, cluster } = await openHosts(VERSIONS)
  up('-n 2 --no-overlap -- node app.cjs')
  const old = await untilUp(2)
  link('v2')
  const caller = conclave('restart --name web --trial 1h --session-timeout 2s')
  await eventually(async () => (await answers()).includes('two'))
  expect((await cluster.status()).agents).toMatchObject([{ rollout: { phase: 'replacing', total: 2 } }])
  await caller.kill()
  await eventually(async () => expect(await answers()).toEqual(['one', 'one']))
  expect(old.filter(({ pid }) => isRunning(pid))).toHaveLength(1)
})

test('rollback - a host that was away catches up once its link names the committed folder', async () => {
  const { up, link, restart, untilUp, answers, problem } = await openHosts(VERSIONS, ['a', 'b'])
  up('-n 1 -- node app.cjs')
  const away = up('-n 1 --session-timeout 2s -- node app.cjs', 'b')
  await untilUp(2)
  away.signal('SIGSTOP')
  onTestFinished(() => away.signal('SIGCONT'))
  await untilUp(1)
  link('v2', ['a'])
  expect((await restart()).code).toBe(0)
  away.signal('SIGCONT')
  expect(await eventually(problem, { everyMs: 500, timeoutMs: 120_000 })).toMatch(
    /a replica runs v1, and another runs v2 \(restart \w{8}\);.* its folder is v1, not v2/,
  )
  link('v2', ['b'])
  await eventually(async () =>
    expect([await answers(), await problem()]).toEqual([['two', 'two'], undefined]),
  )
}, 180_000)

test('rollback - keeps the working replicas, and names both releases, if the old release no longer starts', async () => {
  const { up, link, restart, untilUp, answers, problem, path } = await openHosts({
    ...VERSIONS,
    ...apps({ half: `if (process.env.CONCLAVE_COPY === '1') process.exit(3); ${web("'half'")}` }),
  })
  up('-n 2 -- node app.cjs')
  await untilUp(2)
  rmSync(path('v1'), { recursive: true })
  link('half')
  const both =
    /the release half \(restart \w+\) was rejected, and the rollback to v1 has failed too: .* is gone/
  expect(await restart()).toEqual({ code: 1, text: expect.stringMatching(both) })
  expect([await answers(), await problem()]).toEqual([['half', 'one'], expect.stringMatching(both)])
})

const WORD = apps({
  v1: `if (process.env.WORD === 'bad' && process.env.CONCLAVE_COPY === '1') process.exit(3)
    ${web('`${process.env.WORD} ${process.env.EXTRA}`')}`,
})

test('variables - a restart rereads --env-file, and rolls its values back', async () => {
  const { up, restart, untilUp, answers, problem, write, path, cluster, name } = await openHosts({
    ...WORD,
    '.env': 'WORD=first\nEXTRA=secret',
  })
  up(`-n 2 --env-file ${path('.env')} -- node app.cjs`)
  await untilUp(2)
  write('.env', 'WORD=second')
  expect((await restart()).code).toBe(0)
  expect(await answers()).toEqual(['second undefined', 'second undefined'])
  write('.env', 'WORD=bad')
  expect(await restart()).toEqual({
    code: 1,
    text: expect.stringContaining('only the variables could be rolled back'),
  })
  expect(await answers()).toEqual(['second undefined', 'second undefined'])
  expect(await eventually(problem)).toContain('the next boot would use the variables of a rejected release')
  write('.env', 'WORD=second')
  await eventually(async () => expect(await problem()).toBeUndefined())
  rmSync(path('.env'))
  expect(await restart()).toEqual({ code: 1, text: expect.stringMatching(/has not begun: .*\.env/) })
  const [{ agentId }] = (await cluster.status()).agents
  for (const znode of [`agents/${agentId}`, 'fleet/state-web'])
    expect(String((await cluster.zk.getData(`/conclave/${name}/${znode}`)).data)).not.toMatch(/WORD|second/)
})

test('variables - with --no-rollback, a restart keeps the old values and says so', async () => {
  const { up, restart, untilUp, answers, write, path } = await openHosts({ ...WORD, '.env': 'WORD=first' })
  up(`-n 1 --no-rollback --env-file ${path('.env')} -- node app.cjs`)
  await untilUp(1)
  write('.env', 'WORD=second')
  expect(await restart()).toEqual({ code: 0, text: expect.stringContaining('keep its old values') })
  expect(await answers()).toEqual(['first undefined'])
})

test('rollback - a version that listens but never answers fails its restart', async () => {
  const { up, link, restart, untilUp, answers } = await openHosts({
    ...VERSIONS,
    ...apps({
      mute: "require('net').createServer(socket => socket.on('error', () => {})).listen(process.env.PORT)",
    }),
  })
  up(`-n 1 --listen ${await freePort()} --start-timeout 5s -- node app.cjs`)
  await untilUp(1)
  link('mute')
  expect(await restart()).toEqual({
    code: 1,
    text: expect.stringMatching(/does not answer HEAD \/; .* health check/),
  })
  expect(await answers()).toEqual(['one'])
})

test('rollback - warns of a command that names a path through the link', async () => {
  const { up, restart, untilUp, path } = await openHosts(VERSIONS)
  up(`-n 1 -- node ${path('a/current/app.cjs')}`)
  await untilUp(1)
  expect(await restart()).toEqual({ code: 0, text: expect.stringContaining('defeats a rollback') })
})
