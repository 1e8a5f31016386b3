import { z } from 'zod'
import { Count, Hex } from './hex.ts'

/** `conclave server status` */
export const ServerStatus = z.object({
  state: z
    .enum(['running', 'notListening', 'notAnswering', 'stopped'])
    .describe('`notListening`: the process is starting or ending.'),
  dataDir: z.string(),
  pid: Count.optional(),
  host: z.string().optional(),
  port: Count.optional(),
  startedAt: z.iso.datetime().optional(),
  uptimeMs: Count.optional(),
  mode: z.string().optional().describe('`standalone`, or `read-only` while the disk refuses writes.'),
  sessions: Count.optional(),
  znodes: Count.optional(),
  zxid: Hex.optional(),
})

/** `conclave ensemble status` */
export const EnsembleStatus = z.object({
  connect: z.string().describe('The addresses of all servers, for --connect.'),
  servers: z.array(
    z.object({
      id: Count,
      address: z.string(),
      role: z
        .enum(['leader', 'follower', 'notServing', 'stopped'])
        .describe('`notServing`: the server is starting, or has no majority.'),
      pid: Count.optional(),
    }),
  ),
})

const Finding = z.object({
  check: z.string().describe('The kind of problem, such as `quorum` or `orphan`.'),
  where: z.string().describe('A server, or the path of a znode.'),
  problem: z.string(),
  advice: z.string(),
  kind: z.string().optional().describe('Only for a problem that `status` shows too, under the same kind.'),
  severity: z.enum(['critical', 'warning']).optional(),
})

/** `conclave doctor` */
export const Examination = z.object({
  servers: z.array(
    z.object({ server: z.string(), role: z.string().optional(), answerMs: z.number().optional() }),
  ),
  znodes: Count.describe('How many znodes were checked.'),
  findings: z.array(Finding),
  warnings: z.array(Finding).optional().describe('What may be intended, and so changes no exit code.'),
  notChecked: z.array(z.string()).describe('The checks that were not possible, with the reason.'),
})

const Access = z.object({ perms: Count, scheme: z.string(), id: z.string() })

const Change = z.object({
  type: z.string().describe('The name of the operation, such as `create`.'),
  path: z.string().optional(),
  dataLength: Count.optional(),
  data: z.string().optional().describe('In Base64. Only with --with-data.'),
  acl: z.array(Access).optional(),
  ephemeral: z.boolean().optional(),
  ttlMs: Count.optional(),
  version: z.int().optional(),
  timeoutMs: Count.optional(),
  paths: z.array(z.string()).optional().describe('The ephemeral znodes that ended with the session.'),
  error: z.string().optional(),
  get changes() {
    return z.array(Change).optional().describe('The parts of a multi.')
  },
})

/** `conclave log` */
export const Transaction = z.object({
  offset: Count.describe('In the file.'),
  zxid: Hex,
  time: z.iso.datetime(),
  sessionId: Hex,
  cxid: z.int(),
  change: Change,
})

/** `conclave snapshot` */
export const SnapshotLine = z.union([
  z
    .object({
      path: z.string(),
      zxid: Hex,
      sessions: z.array(z.object({ sessionId: Hex, timeoutMs: Count })),
    })
    .describe('The first line.'),
  z
    .object({
      path: z.string(),
      dataLength: Count,
      data: z.string().optional().describe('In Base64. Only with --with-data.'),
      acl: z.array(Access).optional(),
      czxid: Hex,
      mzxid: Hex,
      pzxid: Hex,
      ctime: z.iso.datetime(),
      mtime: z.iso.datetime(),
      version: z.int(),
      cversion: z.int(),
      aversion: z.int(),
      ephemeralOwner: Hex.optional(),
      childCount: Count,
    })
    .describe('Each further line: a znode.'),
])
