import { contract } from '@conclave/gateway'
import { z } from 'zod'
import { Count } from './hex.ts'

const { Stat } = contract

const Path = z.string().startsWith('/')
const Paths = z.array(Path)
const OnlyPath = z.object({ path: Path })
const WithStat = OnlyPath.extend({ stat: Stat })
const AccessList = z.array(
  z.object({ scheme: z.string(), id: z.string(), perms: z.string().describe('Letters such as `cdrwa`.') }),
)
const Limit = z.int().min(-1).describe('-1: no limit.')
const Limits = z.object({ count: Limit, bytes: Limit, countHardLimit: Limit, byteHardLimit: Limit })
const Configuration = z.object({
  config: z.string().describe('The members, in the format of `zoo.cfg`.'),
  stat: Stat,
})

/** A line that commands with a watch print for each change. */
const Event = z.object({
  event: z.enum(['nodeCreated', 'nodeDeleted', 'nodeDataChanged', 'nodeChildrenChanged']),
  path: Path,
})

/** The output of each operation of `conclave zk`. */
export const operationSchemas: Readonly<Record<string, z.ZodType>> = {
  ls: z.union([
    z.array(z.string()).describe('The names of the children, or with -R all paths.'),
    z.object({ children: z.array(z.string()), stat: Stat }).describe('With -s.'),
    Event,
  ]),
  tree: Paths,
  get: z.union([
    WithStat.extend({ data: z.string().nullable(), encoding: z.enum(['utf8', 'base64']) }),
    Event.describe('With -w.'),
  ]),
  stat: z.union([Stat, Event.describe('With -w.')]),
  create: OnlyPath,
  set: WithStat,
  edit: WithStat.extend({ stat: Stat.nullable().describe('`null` if the text has not changed.') }),
  delete: OnlyPath,
  deleteall: OnlyPath,
  sync: OnlyPath,
  getEphemerals: Paths,
  getAllChildrenNumber: Count,
  export: z.looseObject({}).describe('A line for each znode, for `import`.'),
  import: z.object({ created: Count, existing: Count, lowCounters: z.array(z.string()).optional() }).loose(),
  'raise-tokens': z.object({ above: z.string().describe('Each later token is greater. In decimal.') }),
  diff: z.array(OnlyPath.extend({ change: z.enum(['added', 'removed', 'changed']) })),
  addWatch: z.union([OnlyPath.extend({ mode: z.string() }), Event]),
  removewatches: OnlyPath,
  getAcl: WithStat.extend({ acl: AccessList }),
  setAcl: WithStat,
  addauth: z.object({ scheme: z.string() }),
  whoami: z.array(z.object({ authScheme: z.string(), user: z.string() })),
  setquota: OnlyPath.extend({ limits: Limits }),
  listquota: OnlyPath.extend({
    limits: Limits.nullable(),
    used: z.object({ count: z.int(), bytes: z.int() }).optional(),
  }),
  delquota: OnlyPath,
  config: z.union([Configuration, Event.describe('With -w.')]),
  reconfig: Configuration,
  version: z.object({ server: z.string().nullable(), version: z.string().nullable() }),
}
