// 0.8.0 programs that could notice the queue of loads, or that callers end event streams.

import { outputOf, programsOf, type Stage } from '../stage.ts'

const program = programsOf('0.8.0')

/** Prints how many of 32 loads have run at once. `wait` is the body of each load. */
async function mostLoads(stage: Stage, wait: string, options = '{}'): Promise<number> {
  await stage.server()
  const script = stage.script(`
    import { createServer } from 'node:http'
    const cluster = await conclave.connectCluster()
    const service = cluster.service('rooms')
    let [running, most, loaded] = [0, 0, 0], onAllStarted, onAllLoaded
    const allStarted = new Promise(resolve => (onAllStarted = resolve))
    const allLoaded = new Promise(resolve => (onAllLoaded = resolve))
    const shards = service.shards(32, async () => {
      most = Math.max(most, ++running)
      if (running === 32) onAllStarted()
      ${wait}
      running--
      if (++loaded === 32) onAllLoaded()
    }, ${options})
    await service.register(createServer().listen(0, '127.0.0.1'), { noticeMs: 0 })
    void shards.serve()
    await allLoaded
    console.log(String(most))
    await cluster.close()`)
  return Number(await outputOf(script))
}

program('has loads that wait for all other loads', { both: 32 }, stage =>
  mostLoads(stage, 'await allStarted'),
)

program('starts all loads together with maxConcurrentLoads: Infinity', { both: 32 }, stage =>
  mostLoads(stage, 'await allStarted', '{ maxConcurrentLoads: Infinity }'),
)

/** Defines `replica`, whose handler gets the shards, and `rooms`, which only calls. Both connect with the script's `options`. */
const REPLICAS = `
  import { createServer } from 'node:http'
  import { setTimeout as sleep } from 'node:timers/promises'
  async function replica(count, load, handle) {
    const cluster = await conclave.connectCluster(options)
    const service = cluster.service('rooms')
    const shards = service.shards(count, load)
    const server = createServer((request, response) =>
      handle(shards, request.url.slice(1), response).catch(error => response.writeHead(error.statusCode, error.headers).end()))
    await service.register(server.listen(0, '127.0.0.1'), { noticeMs: 100 })
    void shards.serve()
    return { cluster, shards }
  }
  const rooms = (await conclave.connectCluster(options)).service('rooms')`

/** Defines `clock`, which stands still while the process waits for the CPU, and the `options` that use this clock. */
const TICKING_CLOCK = `
  import { inMemoryServer, VirtualClock } from 'conclave/testing'
  const clock = new VirtualClock(Date.now())
  const tick = () => clock.advance(50).then(() => setTimeout(tick, 5))
  void tick()
  // The server runs in this process, so the clock also waits for it.
  const { connectString } = await inMemoryServer({ maxSessionTimeoutMs: 600_000 })
  const options = { connect: connectString, sessionTimeoutMs: 600_000, platform: { clock } }`

program('reads a finite event stream while its owner shuts down', { both: '1234' }, async stage => {
  await stage.server()
  const script = stage.script(`const options = {}${REPLICAS}
    async function stream(shards, key, response) {
      await shards.asOwner(key, () => response.writeHead(200, { 'content-type': 'text/event-stream' }))
      for (const [event, pauseMs] of [[1, 2_500], [2, 0], [3, 0], [4, 0]]) {
        response.write('data: ' + event + '\\n\\n')
        await sleep(pauseMs)
      }
      response.end()
    }
    const owner = await replica(1, () => {}, stream)
    const response = await rooms.fetchOwner('a', '/a')
    await replica(1, () => {}, stream)
    const [text] = await Promise.all([response.text(), owner.cluster.close()])
    console.log(text.replace(/\\D/g, ''))
    process.exit()`)
  return outputOf(script)
})

program(
  'calls 256 shards whose loads take 4 s, while one of two replicas shuts down',
  { both: '0 failed' },
  async stage => {
    const script = stage.script(`${TICKING_CLOCK}${REPLICAS}
    const answer = (shards, key, response) => shards.asOwner(key, () => response.end())
    const leaving = await replica(256, () => {}, answer)
    const keys = [...new Map(Array.from({ length: 5_000 }, (_, key) => [leaving.shards.shardOf('' + key), '' + key])).values()]
    const callAll = () => Promise.allSettled(keys.map(key => rooms.fetchOwner(key, '/' + key, { timeoutMs: 15_000 })))
    await callAll()
    // The first loads are instant, which only shortens the setup.
    let [started, loaded] = [0, 0]
    const load = () => new Promise(resolve => clock.setTimer(++started > 112 ? 4_000 : 0, resolve))
    await replica(256, () => load().then(() => loaded++), answer)
    while (loaded < 128) await sleep(50)
    void leaving.cluster.close()
    console.log((await callAll()).filter(({ reason }) => reason).length + ' failed')
    process.exit()`)
    return outputOf(script)
  },
)
