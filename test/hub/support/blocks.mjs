// Serves and calls the handlers of one queue, and prints what happens. The first argument is its role.

import { writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectCluster } from 'conclave'

const [role, task, blockMs] = process.argv.slice(2)
const say = line => writeSync(1, `${line}\n`)
const block = ms => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
const logger = { log: (level, text, fields) => level === 'warn' && say(`${text} ${JSON.stringify(fields)}`) }
process.on('warning', ({ message }) => say(message))
const cluster = await connectCluster({ logger })

if (role === 'worker') {
  const watched =
    run =>
    async (ms, { signal, attempt }) => {
      say('begins')
      signal.addEventListener('abort', () => say('aborts'))
      await run(ms)
      return attempt
    }
  await cluster.queue('q').work({ block: watched(block), sleep: watched(sleep) })
  say('ready')
} else {
  const answer = cluster.call(task, Number(blockMs), { attempts: 1 })
  await new Promise(resolve => process.once('SIGUSR2', resolve))
  block(Number(blockMs))
  say(`answer ${await answer.catch(error => error.code)}`)
  await cluster.close()
}
