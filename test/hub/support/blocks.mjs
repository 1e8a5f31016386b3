// Serves and calls the handlers of one queue, and prints what happens. The first argument is its role.

import { writeSync } from 'node:fs'
import { connectCluster } from 'conclave'

const [role, blockMs] = process.argv.slice(2)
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
  let release
  const wait = watched(() => new Promise(resolve => (release = resolve)))
  await cluster.queue('q').work({ block: watched(block), wait, release: () => release() })
  say('ready')
} else {
  const answer = cluster.call('wait', null, { attempts: 1 }).catch(error => error.code)
  await new Promise(resolve => process.once('SIGUSR2', resolve))
  const late = cluster.call('block', 1, { attempts: 1 }).catch(error => error.code)
  block(Number(blockMs))
  say(`late ${await late}`)
  await cluster.call('release')
  say(`answer ${await answer}`)
  await cluster.close()
}
