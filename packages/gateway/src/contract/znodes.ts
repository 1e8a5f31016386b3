import { z } from 'zod'
import { whole } from './quantities.ts'

const Zxid = z.string().describe('Hexadecimal, with 0x.')

/** The metadata of a znode. */
export const Stat = z
  .object({
    czxid: Zxid,
    mzxid: Zxid,
    pzxid: Zxid,
    ctime: z.number(),
    mtime: z.number(),
    version: z.int(),
    cversion: z.int(),
    aversion: z.int(),
    ephemeralOwner: Zxid,
    dataLength: z.int(),
    numChildren: z.int(),
  })
  .meta({ id: 'Stat' })

const Path = z.string().startsWith('/').describe('The path of the znode.')

const At = z
  .string()
  .regex(/^0x[\da-f]{1,16}$/)
  .optional()
  .describe('Read the tree as it was right after this zxid. `GET /znodes/history` lists the possible ones.')

export const ZnodePath = z.object({ path: Path })

export const ZnodeQuery = z.object({ path: Path, at: At })

export const ChildrenQuery = z.object({
  path: Path,
  after: z.string().optional().describe('Begin after this name.'),
  limit: whole(1, 1000).default(200).describe('How many children to return at most.'),
  at: At,
})

export const SearchQuery = z.object({
  path: Path.default('/'),
  text: z.string().min(1).max(1000).describe('A part of a path or of the data, in upper or lower case.'),
})

export const ImportQuery = z.object({
  path: Path.default('/').describe('The znodes are created below this path.'),
  existing: z
    .enum(['fail', 'keep', 'replace'])
    .default('fail')
    .describe('What to do with a znode that exists already.'),
})

/** A znode with its data and its stat. */
export const Znode = z
  .object({
    path: Path,
    data: z.string().nullable(),
    encoding: z.enum(['utf8', 'base64']),
    stat: Stat,
    isSecret: z.boolean().describe('`true` for the key of a cluster. The gateway does not return its data.'),
  })
  .meta({ id: 'Znode' })
export type Znode = z.infer<typeof Znode>

/** A page of the children of a znode. */
export const Children = z
  .object({
    path: Path,
    total: z.int().describe('The number of all children.'),
    children: z.array(z.object({ name: z.string(), stat: Stat })),
  })
  .meta({ id: 'Children' })
export type Children = z.infer<typeof Children>

/** The names of all children, without anything else about them. */
export const ChildNames = z
  .object({
    path: Path,
    total: z.int().describe('The number of all children.'),
    names: z.array(z.string()).describe('The first 100,000 names in their order.'),
  })
  .meta({ id: 'ChildNames' })
export type ChildNames = z.infer<typeof ChildNames>

/** The result of a search. */
export const FoundZnodes = z
  .object({
    found: z
      .array(z.object({ path: Path, isInData: z.boolean().describe('`false`: the path has the text.') }))
      .describe('The first 100 by path.'),
    searched: z.int().describe('How many znodes were searched.'),
    isComplete: z.boolean().describe('`false` if the search has ended after 100 results or 250,000 znodes.'),
  })
  .meta({ id: 'FoundZnodes' })
export type FoundZnodes = z.infer<typeof FoundZnodes>

/** The result of an import. */
export const Imported = z
  .object({
    created: z.int(),
    existing: z.int().describe('Znodes that existed already.'),
    lowCounters: z.array(z.string()).optional().describe('Parents that will repeat sequence numbers.'),
  })
  .meta({ id: 'Imported' })
export type Imported = z.infer<typeof Imported>

/** The earlier trees that the gateway can read. */
export const ZnodeHistory = z
  .object({
    moments: z
      .array(
        z.object({
          timeMs: z.number().describe('The beginning of a minute, in milliseconds since the epoch.'),
          zxid: Zxid.describe('The last transaction in this minute.'),
          changes: z.int().describe('The number of transactions in this minute.'),
        }),
      )
      .describe(
        'The last 2 hours, the oldest minute first. Empty unless the server is embedded and on this machine.',
      ),
  })
  .meta({ id: 'ZnodeHistory' })
export type ZnodeHistory = z.infer<typeof ZnodeHistory>

export const NewZnode = z.object({
  data: z.string().nullable().default(null),
  encoding: z.enum(['utf8', 'base64']).default('utf8'),
  sequential: z.boolean().default(false).describe('Whether the server adds a number to the name.'),
})

export const NewData = z.object({
  data: z.string().nullable(),
  encoding: z.enum(['utf8', 'base64']).default('utf8'),
  expectedVersion: z.int32().optional().describe('Write only if the znode has this version.'),
})

export const Deletion = z.object({
  path: Path,
  recursive: z.stringbool().default(false).describe('Whether to delete the descendants, too.'),
  expectedVersion: whole(-(2 ** 31), 2 ** 31 - 1).optional(),
})
