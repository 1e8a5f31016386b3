import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import { connectCluster } from 'conclave'

export const PROGRAMS: string = fileURLToPath(new URL('../../../.cache/programs', import.meta.url))

export interface Message {
  readonly sentAtMs: number
  readonly pad: string
}

/** One connection, which either publishes or subscribes. */
export interface Client {
  publish(message: Message): Promise<unknown>
  subscribe(onMessage: (message: Message) => void, onMissed: () => void): Promise<unknown>
  close(): unknown
}

interface Redis {
  call(...args: (string | number)[]): Promise<unknown>
  subscribe(channel: string): Promise<unknown>
  on(event: 'message', listener: (channel: string, text: string) => void): void
  disconnect(): void
}

type StreamReply = [[name: string, entries: [id: string, fields: [string, string]][]]]

/** All processes share this clock. */
export const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6

async function connectRedis(address: string): Promise<Redis> {
  const { Redis } = createRequire(`${PROGRAMS}/bullmq/`)('ioredis') as {
    Redis: new (address: string) => Redis
  }
  const redis = new Redis(address)
  await redis.call('PING')
  return redis
}

export type SystemName = 'topic' | 'streams' | 'pubsub'

export const SYSTEMS: Readonly<Record<SystemName, (address: string) => Promise<Client>>> = {
  async topic(connect) {
    const cluster = await connectCluster({ connect })
    const topic = cluster.topic<Message>('bench')
    return {
      publish: message => topic.publish(message),
      subscribe: (onMessage, onMissed) => topic.subscribe(onMessage, { onMissed }),
      close: () => cluster.close(),
    }
  },
  async streams(address) {
    const redis = await connectRedis(address)
    const follow = async (onMessage: (message: Message) => void): Promise<void> => {
      for (let last = '$'; ;) {
        const [[, entries]] = (await redis.call(
          'XREAD',
          'BLOCK',
          0,
          'COUNT',
          1_000,
          'STREAMS',
          'bench',
          last,
        )) as StreamReply
        for (const [, [, text]] of entries) onMessage(JSON.parse(text) as Message)
        last = entries.at(-1)![0]
      }
    }
    return {
      publish: message =>
        redis.call('XADD', 'bench', 'MAXLEN', '~', 20_000, '*', 'json', JSON.stringify(message)),
      subscribe: (onMessage, onMissed) => Promise.resolve(void follow(onMessage).catch(onMissed)),
      close: () => redis.disconnect(),
    }
  },
  async pubsub(address) {
    const redis = await connectRedis(address)
    return {
      publish: message => redis.call('PUBLISH', 'bench', JSON.stringify(message)),
      subscribe(onMessage) {
        redis.on('message', (_, text) => onMessage(JSON.parse(text) as Message))
        return redis.subscribe('bench')
      },
      close: () => redis.disconnect(),
    }
  },
}
