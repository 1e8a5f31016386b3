// 0.8.0 programs that could notice the queue of loads.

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
