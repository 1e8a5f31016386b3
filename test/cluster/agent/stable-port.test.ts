import { eventually, freePort } from '@conclave/testing'
import { expect, test } from 'vitest'
import { ask, HANG, isRunning, nextExit, useScenes, web } from './scene.ts'

const open = useScenes()

/** For programs whose responses never end, because Node.js then sends no answer to `HEAD /`. */
const WITHOUT_HEAD = { rollback: false }

/** Neither program handles signals. */
const SLOW =
  "require('http').createServer((_, response) => setTimeout(() => response.end(String(process.pid)), 100)).listen(process.env.PORT, '127.0.0.1');"
const PYTHON = `import os, time, http.server, socketserver
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self): time.sleep(0.1); self.send_response(200); self.end_headers()
    def log_message(*_): pass
socketserver.ThreadingTCPServer(('127.0.0.1', int(os.environ['PORT'])), Handler).serve_forever()`

/** Returns the statuses that four busy clients see. */
async function statusesDuring(
  port: number,
  method: string,
  action: () => Promise<unknown>,
): Promise<unknown[]> {
  const statuses = new Set<unknown>()
  const request = async (): Promise<number> => {
    const response = await fetch(`http://127.0.0.1:${port}`, { method })
    await response.text()
    return response.status
  }
  let isOver = false
  const clients = Array.from({ length: 4 }, async () => {
    while (!isOver) statuses.add(await request().catch(String))
  })
  await eventually(() => statuses.size > 0)
  await action().finally(() => (isOver = true))
  await Promise.all(clients)
  return [...statuses]
}

async function expectCleanRestart(command: readonly string[]): Promise<void> {
  const { agent: start, untilUp } = await open()
  const port = await freePort()
  const agent = await start(command, { listen: { port } })
  await untilUp(1)
  expect(await statusesDuring(port, 'POST', () => agent.restart({ trialMs: 0 }))).toEqual([200])
  await agent.close()
  await expect(ask(port)).rejects.toThrow('fetch failed')
}

test('stable port - a restart fails no request', { tags: ['quick'] }, () =>
  expectCleanRestart(['node', '-e', SLOW]),
)

test('stable port - a restart of a Python program fails no request', { tags: ['curator-and-kazoo'] }, () =>
  expectCleanRestart(['python3', '-c', PYTHON]),
)

test('stable port - a killed copy fails no GET', async () => {
  const { agent, untilUp } = await open()
  const port = await freePort()
  await agent(['node', '-e', SLOW], { nodes: 2, listen: { port } })
  const [victim] = await untilUp(2)
  expect(
    await statusesDuring(port, 'GET', () => (process.kill(victim!.pid!, 'SIGKILL'), untilUp(2, [victim!]))),
  ).toEqual([200])
})

test('stable port - a blocked, stopped or failing copy gets no requests until it recovers', async () => {
  const { agent, cluster, untilUp, path, write } = await open({
    'app.cjs': `import('conclave/client').then(({ ZooKeeper }) => ZooKeeper.connect()).then(() => { ${web('String(process.pid)')} })
      process.on('SIGUSR2', () => {
        while (!require('fs').existsSync(__dirname + '/thaw')) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50)
      })`,
  })
  const port = await freePort()
  let isSick = false
  await agent(['node', path('app.cjs')], {
    nodes: 2,
    listen: { port },
    healing: { maxSilenceMs: 600_000 },
    health: ({ place }) => ({ check: () => place > 0 || !isSick, intervalMs: 100, failuresToRemove: 10_000 }),
  })
  const pids = (await untilUp(2)).map(({ pid }) => pid!)
  const expectServing = async (expected: readonly number[]): Promise<void> => {
    await eventually(async () => (await cluster.status()).programs![0]!.ready === expected.length, {
      everyMs: 200,
    })
    expect(new Set([await ask(port), await ask(port)].map(Number))).toEqual(new Set(expected))
  }
  const signal = (name: string) => () => process.kill(pids[0]!, name)
  for (const [harm, heal] of [
    [signal('SIGUSR2'), () => write('thaw', '')],
    [signal('SIGSTOP'), signal('SIGCONT')],
    [() => (isSick = true), () => (isSick = false)],
  ] as const) {
    harm()
    await expectServing(pids.slice(1))
    heal()
    await expectServing(pids)
  }
})

test('stable port - an endless response delays a stop only for the grace period', async () => {
  const { agent: start, untilUp } = await open()
  const port = await freePort()
  const agent = await start(['node', '-e', web("'x'").replace('.end', '.write')], {
    listen: { port },
    graceMs: 200,
    ...WITHOUT_HEAD,
  })
  await untilUp(1)
  const response = await fetch(`http://127.0.0.1:${port}`)
  await agent.close()
  await expect(response.text()).rejects.toThrow('terminated')
})

test('stable port - a stopping agent refuses connections while its requests drain', async () => {
  const { agent: start, copies, untilUp } = await open()
  const port = await freePort()
  const program = web("(process.once('SIGUSR2', () => response.end('b')), 'a')").replace('.end', '.write')
  const agent = await start(['node', '-e', program], { listen: { port }, ...WITHOUT_HEAD })
  const [copy] = await untilUp(1)
  const response = await fetch(`http://127.0.0.1:${port}`)
  const closing = agent.close()
  await eventually(async () => (await copies())[0]?.state === 'stopping')
  await expect(ask(port)).rejects.toThrow('fetch failed')
  process.kill(copy!.pid!, 'SIGUSR2')
  expect(await response.text()).toBe('ab')
  await closing
})

test('stable port - explains a program that ignores PORT, and a port that is in use', async () => {
  const { agent: start } = await open()
  const listen = { port: await freePort(), connectedPath: false }
  const agent = await start(['node', '-e', HANG], { listen, healing: { startTimeoutMs: 500 } })
  expect((await nextExit(agent)).problem).toContain('does not listen on port')
  expect(await ask(listen.port)).toBe('no replica is healthy\n')
  await expect(start(['true'], { listen })).rejects.toThrow(new RegExp(`${listen.port}.* use`))
})

const LEAKY = `${SLOW} process.on('SIGUSR2', () => (globalThis.leak = Buffer.alloc(2e8, 1)))`

test.each([1, 2])('memory limit - replaces %d copies behind a shell, and fails no request', async nodes => {
  const { conclave, cluster, untilUp } = await open({ 'app.cjs': LEAKY })
  const port = await freePort()
  const up = conclave([
    ...`up -n ${nodes} --listen ${port} --max-memory 150MB -- sh -c`.split(' '),
    'node app.cjs; true',
  ])
  const old = await untilUp(nodes)
  await eventually(async () => (await cluster.status()).programs![0]!.memoryBytes! > 2e7, { everyMs: 200 })
  const pids = await Promise.all(old.map(async copy => Number(await ask(copy.port))))
  const leak = async (): Promise<void> => {
    for (const pid of pids) process.kill(pid, 'SIGUSR2')
    await eventually(() => !pids.some(isRunning))
    await untilUp(nodes, old)
  }
  expect(await statusesDuring(port, 'POST', leak)).toEqual([200])
  expect(up.stderr).toMatch(/it used 2\d\d MB of memory, above its limit of 150 MB/)
  expect((await cluster.status()).programs).toMatchObject([{ restarts: nodes, failures: nodes }])
})

test('memory limit - the last healthy copy keeps serving if its successor fails', async () => {
  const { conclave, cluster, untilUp, write } = await open({ 'app.cjs': LEAKY })
  const port = await freePort()
  const up = conclave(`up -n 1 --listen ${port} --max-memory 150MB -- node app.cjs`)
  const [copy] = await untilUp(1)
  await eventually(async () => (await cluster.status()).programs![0]!.memoryBytes! > 0, { everyMs: 200 })
  write('app.cjs', 'process.exit(3)')
  process.kill(copy!.pid!, 'SIGUSR2')
  await eventually(() => expect(up.stderr).toMatch(/stays above its memory limit: .*exit code 3/))
  expect(Number(await ask(port))).toBe(copy!.pid)
})

test('memory limit - the last healthy copy keeps serving during the trial of a restart', async () => {
  const { agent: start, cluster, untilUp } = await open()
  const port = await freePort()
  const messages: string[] = []
  const agent = await start(['node', '-e', LEAKY], {
    listen: { port },
    maxMemoryBytes: 150 * 2 ** 20,
    logger: { log: (_, message) => void messages.push(message) },
  })
  const old = await untilUp(1)
  await eventually(async () => (await cluster.status()).programs![0]!.memoryBytes! > 0, { everyMs: 200 })
  const leakDuringTrial = () =>
    Promise.all([
      agent.restart({ trialMs: 6_000 }),
      untilUp(2).then(() => process.kill(old[0]!.pid!, 'SIGUSR2')),
    ])
  expect(await statusesDuring(port, 'POST', leakDuringTrial)).toEqual([200])
  expect(messages).toContain('the agent replaces a replica')
  await untilUp(1, old)
})

test('stable port - logs its last failures at a stop', async () => {
  const { agent: start } = await open()
  const listen = { port: await freePort(), connectedPath: false }
  const lines: unknown[] = []
  const agent = await start(['node', '-e', HANG], {
    listen,
    logger: { log: (...line) => void lines.push(line) },
  })
  await ask(listen.port)
  await agent.close()
  expect(lines).toContainEqual(['warn', 'requests to the port fail', expect.objectContaining({ count: 1 })])
})
