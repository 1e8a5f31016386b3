// Adds and runs tasks, and passes a lock around, on six connections. A refused add or a second holder ends the process.

import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { connectCluster, Lock } from 'conclave'

// oxlint-disable-next-line no-restricted-globals -- it paces the load, and waits for nothing
const pause = ms => new Promise(resolve => setTimeout(resolve, ms))
const clusters = []
while (clusters.length < 6) clusters.push(await connectCluster())
const results = clusters.map(() => 0)
let [lease, turns] = [undefined, 0]

async function produce(cluster, index) {
  const queue = cluster.queue('shop')
  await queue.work({ echo: input => input }, { concurrency: 2 })
  for (; ; await pause(100)) {
    const input = `${index} ${results[index]}`.padEnd(results[index] % 50 === 0 ? 300_000 : 0)
    assert.equal(await (await queue.add('echo', input)).result(), input)
    results[index]++
  }
}

async function compete({ zk }) {
  for (;;) {
    const own = await new Lock(zk, '/lock').acquire()
    assert.ok(lease?.isHeld() !== true, 'the lock has two holders')
    assert.ok(own.fencingToken > (lease?.fencingToken ?? 0n), 'the tokens do not rise')
    lease = own
    turns++
    await pause(1_000)
    await own.release()
  }
}

for (const [index, cluster] of clusters.entries())
  void Promise.all([produce(cluster, index), compete(cluster)])

const actions = {
  progress: () => [...results, turns],
  leader: async () => (await clusters[0].status()).leader?.nodeId,
}

async function answer(request, response) {
  try {
    response.end(JSON.stringify({ value: await actions[JSON.parse(request.headers.action)[0]]() }))
  } catch (error) {
    response.end(JSON.stringify({ error: error.message }))
  }
}

createServer((request, response) => void answer(request, response)).listen(process.argv[2], () =>
  process.stdout.write('ready\n'),
)
