import { hostname } from 'node:os'
import { eventually, freePort } from '@conclave/testing'
import { Agent } from 'conclave/cluster'
import { expect, test } from 'vitest'
import { launchBrowser } from '../../gateway/open-dashboard.ts'
import { ask, isRunning, useScenes, web } from './scene.ts'

const open = useScenes()
const BROKEN = 'process.exit(2)'

test(
  'restart - the only copy serves until its successor is up, and survives bad versions',
  { tags: ['quick'] },
  async () => {
    const { agent: start, untilUp, path, write } = await open({ 'app.cjs': web("'one'") })
    const agent = await start(['node', path('app.cjs')])
    await untilUp(1)
    const states = new Set<string>()
    agent.on('node', ({ state }) => states.add(state))
    for (const version of [BROKEN, `${web('')} setTimeout(() => process.exit(0), 300)`]) {
      write('app.cjs', version)
      await expect(agent.restart({ trialMs: 60_000 })).rejects.toMatchObject({ code: 'RESTART_FAILED' })
      expect(await ask(agent.nodes()[0]!.port)).toBe('one')
    }
    write('app.cjs', web("'two'"))
    await Promise.all([agent.restart({ trialMs: 0 }), agent.restart({ trialMs: 0 })])
    expect(await ask(agent.nodes()[0]!.port)).toBe('two')
    expect([...states]).toEqual(['up'])
  },
)

test('restart - does nothing before the start, and a failure that nobody awaits is only logged', async () => {
  const { connect, name, untilUp, path, write } = await open({ 'app.cjs': web('') })
  const messages: string[] = []
  const logger = { log: (_: unknown, message: string) => void messages.push(message) }
  await using agent = new Agent({
    connect,
    cluster: name,
    nodes: 1,
    command: ['node', path('app.cjs')],
    logger,
  })
  await agent.restart()
  await agent.start()
  await untilUp(1)
  write('app.cjs', BROKEN)
  void agent.restart()
  await eventually(() => messages.includes('a restart has failed'))
})

test('restart - without overlap, all agents together lack at most one copy, however often a bad version is tried', async () => {
  const { agent, cluster, untilUp, path, write } = await open({ 'app.cjs': web("'one'") })
  const agents = await Promise.all(
    [1, 2].map(nodes => agent(['node', path('app.cjs')], { nodes, overlap: false })),
  )
  const old = await untilUp(3)
  const counts: number[] = []
  for (const each of agents)
    each.on('node', () =>
      counts.push(agents.flatMap(one => one.nodes()).filter(({ state }) => state === 'up').length),
    )
  write('app.cjs', BROKEN)
  for (let round = 0; round < 3; round++) await expect(cluster.restart()).rejects.toThrow('exit code 2')
  write('app.cjs', web("'two'"))
  await cluster.restart({ trialMs: 0 })
  expect(await Promise.all((await untilUp(3, old)).map(({ port }) => ask(port)))).toEqual([
    'two',
    'two',
    'two',
  ])
  expect(Math.min(...counts)).toBe(2)
})

test('restart - excludes a second one, ends with its signal, and fails if the agent ends', async () => {
  const { agent: start, cluster, untilUp } = await open()
  await expect(cluster.restart()).rejects.toThrow('has no agent')
  const agent = await start(['node', '-e', web('')])
  const old = await untilUp(1)
  const stop = new AbortController()
  const first = cluster.restart({ trialMs: 600_000, signal: stop.signal }).catch(String)
  await untilUp(2)
  await expect(cluster.restart()).rejects.toThrow('another restart is running')
  stop.abort('enough')
  expect(await first).toBe('enough')
  expect(await untilUp(1)).toEqual(old)
  const second = cluster.restart({ trialMs: 600_000 }).catch(String)
  const both = await untilUp(2)
  await agent.close()
  expect(await second).toMatch(/the agent (shuts down|has gone)/)
  expect(both.filter(({ pid }) => isRunning(pid))).toEqual([])
})

test('restart - replaces the leading copy last, also if the lead moves meanwhile', async () => {
  const {
    agent: start,
    untilUp,
    copies,
    path,
  } = await open({
    'app.cjs': `import('@conclave/core').then(({ sendToAgent }) => require('http').createServer(({ url }, response) => {
      if (url !== '/') sendToAgent({ type: 'leading', election: '/e', isLeading: url === '/lead' })
      response.end()
    }).listen(process.env.PORT, '127.0.0.1'))`,
  })
  const started: number[] = []
  const leadAt = async (leader: number): Promise<void> => {
    for (const { place, port } of old) await ask(port, place === leader ? 'lead' : 'follow')
    await eventually(async () =>
      expect((await copies()).filter(({ leads }) => leads)).toMatchObject([{ place: leader, leads: ['/e'] }]),
    )
  }
  const agent = await start(['node', path('app.cjs')], {
    nodes: 3,
    async health({ place, port }) {
      if (started.push(place) === 4) await leadAt(2)
      return { check: async () => (await ask(port)) === '' }
    },
  })
  const old = await untilUp(3)
  await leadAt(0)
  await agent.restart({ trialMs: 0 })
  expect(started.slice(3)).toEqual([1, 0, 2])
})

test('restart - stops at a node that fails its check', async () => {
  const { conclave, cluster, untilUp, write } = await open()
  conclave([
    'up',
    '-n',
    '2',
    '--slots',
    '1',
    '--check',
    'test ! -f sick',
    '--check-interval',
    '1h',
    '--start-timeout',
    '8s',
  ])
  const old = await untilUp(2)
  write('sick', '')
  await expect(cluster.restart()).rejects.toThrow('a check fails')
  expect(old.filter(({ pid }) => isRunning(pid))).toHaveLength(1)
})

test('watch - restarts a program after a change, also on its only port', async () => {
  const { conclave, write } = await open({
    'app.cjs': web("require('./lib/word.cjs')"),
    'lib/word.cjs': "module.exports = 'one'",
  })
  const port = await freePort()
  conclave(`up -n 1 --watch --no-overlap --port ${port} -- node app.cjs`)
  await eventually(async () => (await ask(port)) === 'one')
  write('lib/word.cjs', "module.exports = 'two'")
  await eventually(async () => (await ask(port)) === 'two')
})

test('fleet - scales, drains and replaces a lost agent without any node', async () => {
  const { agent, conclave, cluster, copies, untilUp } = await open()
  const run = async (words: string): Promise<string> => {
    const command = conclave(words)
    expect((await command.ended).code, command.stderr).toBe(0)
    return command.stdout
  }
  const survivor = await agent(['sleep', '600'], { health: () => ({ check: () => true }) })
  const lost = conclave('up -n 1 --session-timeout 2s --check true -- sleep 600')
  await untilUp(2)
  await cluster.scale(4)
  await untilUp(4)
  await lost.kill()
  await eventually(() => survivor.size === 4)
  const [first] = await untilUp(4)
  await run(`drain ${first!.name}`)
  expect(isRunning(first!.pid)).toBe(false)
  expect(await run('nodes')).toMatch(/replica 0 +drained .*\n.*replica 1 +up /)
  await cluster.undrain(first!.name)
  const all = await untilUp(4)
  await run(`drain ${hostname()}`)
  expect(all.filter(({ pid }) => isRunning(pid))).toEqual([])
  const late = conclave('up -n 1 --check true -- sleep 600')
  await eventually(() => late.stderr.includes('The dashboard'))
  expect(await copies()).toEqual([])
  await cluster.undrain(hostname())
  await untilUp(4)
})

test('dashboard - shows, kills and drains copies', { tags: ['browser'] }, async () => {
  const { conclave, untilUp } = await open({ 'app.cjs': web('') })
  const up = conclave('up -n 2 --check http://127.0.0.1:$PORT/health -- node app.cjs')
  await using browser = await launchBrowser()
  const page = await browser.newPage()
  await page.goto(await eventually(() => /The dashboard is at (\S+)/.exec(up.stderr)?.[1]))
  const [first, second] = await untilUp(2)
  await page.getByRole('button', { name: `Kill replica ${first!.place} on` }).click()
  await page.getByRole('button', { name: 'Kill the replica' }).click()
  await untilUp(2, [first!])
  await page.getByRole('button', { name: `Drain replica ${second!.place} on` }).click()
  await page.getByRole('button', { name: 'Drain the replica' }).click()
  await page.getByRole('cell', { name: 'drained' }).waitFor()
  expect(isRunning(second!.pid)).toBe(false)
})

test(
  'restart - deploys a program in Python, and refuses a version that fails its check',
  { tags: ['curator-and-kazoo'] },
  async () => {
    const app = (status: number): string => `import os, http.server, socketserver
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self): self.send_response(${status}); self.end_headers()
socketserver.TCPServer(('127.0.0.1', int(os.environ['PORT'])), Handler).serve_forever()`
    const { conclave, cluster, untilUp, write } = await open({ 'app.py': app(200) })
    conclave('up -n 1 --start-timeout 5s --check http://127.0.0.1:$PORT/health -- python3 app.py')
    const old = await untilUp(1)
    await cluster.restart({ trialMs: 0 })
    const good = await untilUp(1, old)
    write('app.py', app(500))
    await expect(cluster.restart()).rejects.toThrow('status 500')
    expect(await untilUp(1)).toEqual(good)
  },
)
