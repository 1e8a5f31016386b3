// A queue on Redis Streams: one consumer group, whose workers acknowledge each batch.

import { librariesOf } from '../../dist/queues/harness/install.js'
import { SLOTS } from '../../dist/queues/harness/system.js'
import { timed } from '../../dist/queues/timed.js'

const { Redis } = librariesOf('queue-peers')('ioredis')

const [STREAM, GROUP] = ['bench', 'workers']
/** Acknowledged entries stay in a stream. No turn has a backlog of this length. */
const MAX_LENGTH = 500_000

const redisAt = address => new Redis(JSON.parse(address).port, '127.0.0.1')

export async function work(address) {
  const redis = redisAt(address)
  if (!(await redis.exists(STREAM))) await redis.xgroup('CREATE', STREAM, GROUP, '0', 'MKSTREAM')
  void consume(redis)
}

async function consume(redis) {
  const read = ['GROUP', GROUP, process.pid, 'COUNT', SLOTS, 'BLOCK', 0, 'STREAMS', STREAM, '>']
  for (;;) {
    const [[, entries]] = await redis.xreadgroup(...read)
    const running = entries.map(([, [, json]]) => timed(JSON.parse(json)))
    if (running[0] !== undefined) await Promise.all(running)
    // The next read follows without waiting for this answer.
    void redis.xack(STREAM, GROUP, ...entries.map(([id]) => id))
  }
}

export async function connect(address) {
  const redis = redisAt(address)
  return {
    add: (task, input) => redis.xadd(STREAM, 'MAXLEN', '~', MAX_LENGTH, '*', task, JSON.stringify(input)),
  }
}
