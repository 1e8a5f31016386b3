import { NodeExistsError, NoNodeError, type ZooKeeper } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { checkPath } from '../../input/znode-path.ts'
import { operation, type Operation } from './operation.ts'
import { size, wholeNumber } from '../../input/quantities.ts'

/** Where the servers look for the quota of a path. */
const ROOT = '/zookeeper/quota'

/** The names of the four limits in the options of `zkCli` and in the znode. */
const LIMITS = {
  n: { field: 'count', meaning: 'znodes; more are logged as a warning' },
  b: { field: 'bytes', meaning: 'bytes of data; more are logged as a warning' },
  N: { field: 'countHardLimit', meaning: 'znodes; more are rejected' },
  B: { field: 'byteHardLimit', meaning: 'bytes of data; more are rejected' },
} as const

type Letter = keyof typeof LIMITS
type Field = (typeof LIMITS)[Letter]['field']
/** -1 is no limit. */
type Quota = Readonly<Record<Field, number>>

const NO_LIMITS: Quota = { count: -1, bytes: -1, countHardLimit: -1, byteHardLimit: -1 }
const letters = Object.keys(LIMITS) as Letter[]

/** Operations on quotas. */
export const quotaOperations: readonly Operation[] = [
  operation<Readonly<Partial<Record<Letter, number>>>>({
    name: 'setquota',
    description: 'set a count or size quota on a znode and its descendants',
    args: '<path>',
    options: letters.map(
      letter =>
        [
          `-${letter} <number>`,
          `at most this many ${LIMITS[letter].meaning}`,
          /b/i.test(letter) ? size : wholeNumber(1),
        ] as const,
    ),
    writes: true,
    async run({ zk }, [path = ''], options) {
      const given = letters.filter(letter => options[letter] !== undefined)
      if (given.length === 0) throw new UsageError('name a limit: -n, -b, -N or -B')
      if (path === '/' || isReserved(path)) throw new UsageError(`${path} cannot have a quota`)
      if ((await zk.exists(checkPath(path))) === null) throw new NoNodeError({ operation: 'setquota', path })
      const quota: Record<Field, number> = { ...((await readQuota(zk, path)) ?? NO_LIMITS) }
      for (const letter of given) quota[LIMITS[letter].field] = options[letter]!
      await writeQuota(zk, path, quota)
      return { value: { path, limits: quota }, text: '' }
    },
  }),
  operation({
    name: 'listquota',
    description: "print a path's quota and usage",
    args: '<path>',
    async run({ zk }, [path = '']) {
      const limits = await readQuota(zk, checkPath(path))
      const place = `absolute path is ${limitsPath(path)}`
      if (limits === undefined) {
        return { value: { path, limits: null }, text: `${place}\nquota for ${path} does not exist.` }
      }
      const { data } = await zk.getData(`${ROOT}${path}/zookeeper_stats`)
      const used = parse(data)
      return {
        value: { path, limits, used: { count: used.count, bytes: used.bytes } },
        text: [
          place,
          `Output quota for ${path} ${format(limits)}`,
          `Output stat for ${path} count=${used.count},bytes=${used.bytes}`,
        ].join('\n'),
      }
    },
  }),
  operation<Readonly<Partial<Record<Letter, true>>>>({
    name: 'delquota',
    description: 'remove the quota of a path, or some of its limits',
    args: '<path>',
    options: letters.map(letter => [`-${letter}`, `only that of ${LIMITS[letter].meaning}`] as const),
    writes: true,
    async run({ zk }, [path = ''], options) {
      const quota = await readQuota(zk, checkPath(path))
      if (quota === undefined) throw new UsageError(`${path} has no quota`)
      const given = letters.filter(letter => options[letter] === true)
      const rest: Record<Field, number> = { ...quota }
      for (const letter of given.length === 0 ? letters : given) rest[LIMITS[letter].field] = -1
      if (Object.values(rest).every(limit => limit === -1)) await removeQuota(zk, path)
      else await zk.setData(limitsPath(path), format(rest))
      return { value: { path }, text: '' }
    },
  }),
]

function limitsPath(path: string): string {
  return `${ROOT}${path}/zookeeper_limits`
}

function isReserved(path: string): boolean {
  return path === '/zookeeper' || path.startsWith('/zookeeper/')
}

async function readQuota(zk: ZooKeeper, path: string): Promise<Quota | undefined> {
  try {
    return parse((await zk.getData(limitsPath(path))).data)
  } catch (error) {
    if (error instanceof NoNodeError) return undefined
    throw error
  }
}

async function writeQuota(zk: ZooKeeper, path: string, quota: Quota): Promise<void> {
  await zk.ensurePath(`${ROOT}${path}`)
  try {
    // The server computes the actual usage when this znode is created.
    await zk.create(`${ROOT}${path}/zookeeper_stats`, 'count=0,bytes=0')
  } catch (error) {
    if (!(error instanceof NodeExistsError)) throw error
  }
  try {
    await zk.create(limitsPath(path), format(quota))
  } catch (error) {
    if (!(error instanceof NodeExistsError)) throw error
    await zk.setData(limitsPath(path), format(quota))
  }
}

/** Deletes the znodes of the quota, and their ancestors that no other quota needs. */
async function removeQuota(zk: ZooKeeper, path: string): Promise<void> {
  await zk.delete(limitsPath(path))
  await zk.delete(`${ROOT}${path}/zookeeper_stats`)
  for (let above = path; above !== ''; above = above.slice(0, above.lastIndexOf('/'))) {
    const { children } = await zk.getChildren(`${ROOT}${above}`)
    if (children.length > 0) return
    await zk.delete(`${ROOT}${above}`)
  }
}

/** Formats a quota as Apache ZooKeeper does: `count=5,bytes=-1=;byteHardLimit=100;countHardLimit=-1`. */
function format({ count, bytes, byteHardLimit, countHardLimit }: Quota): string {
  return `count=${count},bytes=${bytes}=;byteHardLimit=${byteHardLimit};countHardLimit=${countHardLimit}`
}

function parse(data: Uint8Array | null): Quota {
  const values = new Map(
    Buffer.from(data ?? [])
      .toString()
      .split(/[,;]/)
      .map(pair => pair.split('=') as [string, string]),
  )
  const get = (field: Field): number => Number(values.get(field) ?? -1)
  return {
    count: get('count'),
    bytes: get('bytes'),
    countHardLimit: get('countHardLimit'),
    byteHardLimit: get('byteHardLimit'),
  }
}
