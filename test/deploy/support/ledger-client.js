// `write` adds tasks and znodes without end, and records which of them the cluster has acknowledged.
// `read` records the znodes that exist, and the tasks that arrive intact.

import { appendFileSync } from 'node:fs'
import { connectCluster } from 'conclave'

// oxlint-disable-next-line no-restricted-globals -- it paces the load, and waits for nothing
const pause = ms => new Promise(resolve => setTimeout(resolve, ms))
const record = (file, line) => appendFileSync(`/root/${file}`, `${line}\n`)
const inputOf = number => String(number).padEnd(number % 10 === 0 ? 300_000 : 0)

const cluster = await connectCluster({ closeOnSignal: true })
const queue = cluster.queue('ledger')

async function keepWriting(kind, write) {
  for (let number = 0; ; number++, await pause(1_000)) {
    await write(number).then(
      () => record('acknowledged', `${kind} ${number}`),
      error => record('failures', `${kind} ${number}: ${error.message}`),
    )
  }
}

if (process.argv[2] === 'write') {
  await cluster.zk.create('/ledger')
  await Promise.all([
    keepWriting('task', number => queue.add('note', inputOf(number))),
    keepWriting('znode', number => cluster.zk.create(`/ledger/${number}`)),
  ])
} else {
  for (const name of (await cluster.zk.getChildren('/ledger')).children) record('znodes', `znode ${name}`)
  const note = input => input === inputOf(Number(input)) && record('tasks', `task ${Number(input)}`)
  await queue.work({ note }, { concurrency: 16 })
}
