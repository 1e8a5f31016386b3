import { z } from 'zod'

const Count = z.int().min(0)

/** What a ZooKeeper server says about itself. */
export const Server = z
  .object({
    address: z.string().describe('`host:port`, or the path of a Unix socket.'),
    state: z
      .enum(['serving', 'readOnly', 'notServing', 'unreachable'])
      .describe(
        '`readOnly`: it refuses writes. `notServing`: it runs, but its ensemble has no quorum. ' +
          '`unreachable`: nobody answers at this address.',
      ),
    reason: z.string().nullable().describe('Why the server cannot be reached.'),
    refusedWords: z
      .array(z.string())
      .describe('The four-letter words that the server does not answer. Figures from these are `null`.'),
    role: z
      .enum(['standalone', 'quorumLeader', 'follower', 'observer'])
      .nullable()
      .describe('`standalone`: it belongs to no ensemble.'),
    version: z.string().nullable(),
    zxid: z.string().nullable().describe('The last transaction that it has applied, in hexadecimal with 0x.'),
    lag: Count.nullable().describe('How many transactions it is behind the quorum leader.'),
    answerMs: z.number().nullable().describe('How long the gateway has waited for an answer.'),
    averageLatencyMs: z.number().nullable().describe('Of all requests since the start of the server.'),
    maxLatencyMs: z.number().nullable().describe('Of all requests since the start of the server.'),
    requestsPerSecond: z.number().nullable().describe('Since the last question. `null` at the first one.'),
    waitingRequests: Count.nullable(),
    connections: Count.nullable(),
    znodes: Count.nullable(),
    dataBytes: Count.nullable().describe('The size of all data and paths, as the server estimates it.'),
    ephemerals: Count.nullable().describe('The number of ephemeral znodes.'),
    watches: Count.nullable(),
    syncMs: z.number().nullable().describe('The average time to write to the disk, since the start.'),
    transactionsPerSync: z.number().nullable(),
  })
  .meta({ id: 'Server' })
export type Server = z.infer<typeof Server>

/** All servers that the gateway knows. */
export const Servers = z
  .object({
    atMs: z.number().describe('By the clock of the gateway, in milliseconds since the epoch.'),
    servers: z.array(Server),
    members: Count.nullable().describe(
      'How many servers the ensemble has. The gateway asks only those to which it may connect.',
    ),
  })
  .meta({ id: 'Servers' })
export type Servers = z.infer<typeof Servers>

/** A session with its ephemeral znodes and watches. */
export const ServerSession = z
  .object({
    id: z.string().describe('Hexadecimal, with 0x.'),
    name: z
      .string()
      .nullable()
      .describe('Who has the session, if it belongs to a node or an agent of a cluster, or to this gateway.'),
    server: z
      .string()
      .nullable()
      .describe('The server to which it is connected. `null` without a connection.'),
    client: z.string().nullable().describe('The address of the client.'),
    timeoutMs: z.number().nullable(),
    ephemerals: Count.nullable(),
    ephemeralPaths: z.array(z.string()).describe('The first 20.'),
    watches: Count.nullable().describe('The number of znodes whose data it watches.'),
    watchedPaths: z.array(z.string()).describe('The first 20.'),
  })
  .meta({ id: 'ServerSession' })
export type ServerSession = z.infer<typeof ServerSession>

/** The sessions of all servers. */
export const ServerSessions = z
  .object({
    total: Count,
    sessions: z.array(ServerSession).describe('The first 200. Sessions with ephemeral znodes come first.'),
    refused: z
      .array(z.object({ server: z.string(), words: z.array(z.string()) }))
      .describe('The four-letter words that a server does not answer. Sessions or figures are missing then.'),
  })
  .meta({ id: 'ServerSessions' })
export type ServerSessions = z.infer<typeof ServerSessions>
