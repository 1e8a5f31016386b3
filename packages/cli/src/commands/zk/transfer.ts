import { createReadStream, existsSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import {
  exportTree,
  importTree,
  NoNodeError,
  type ImportOptions,
  type WalkOptions,
  type ZooKeeper,
} from '@conclave/client'
import { codeOf, messageOf, UsageError } from '@conclave/core'
import {
  DEFAULT_STORE_HOLD_MS,
  SHORT_LEASES_PATH,
  STORE_HOLD_NAME,
  TOKEN_OFFSET_PATH,
} from '@conclave/protocol'
import { count } from '@conclave/host/base/wording'
import { standardInput } from '../../input/standard-input.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { say, warn } from '../../terminal/output.ts'
import { TOKENS_RAISED, TOKENS_REFUSED } from '../../terminal/describe-backup.ts'
import { wholeNumber } from '../../input/quantities.ts'
import { checkPath } from '../../input/znode-path.ts'
import { operation, type Operation, type ZkSession } from './operation.ts'
import { HiddenZnodes } from './refusals.ts'

const CLUSTERS = '/conclave'

/** The number of znodes whose data are compared at the same time. */
const WINDOW = 64

/** Later tokens must still fit into a signed integer of 64 bits. */
const MAX_RAISED_TOKEN = 9n * 10n ** 18n

interface Difference {
  readonly path: string
  /** `removed`: only the first server has the znode. `added`: only the other server has it. */
  readonly change: 'added' | 'removed' | 'changed'
}

const SIGNS = { added: '+', removed: '-', changed: '!' } as const

/** Operations that copy and compare whole trees. */
export const transferOperations: readonly Operation[] = [
  operation<{ readonly output?: string }>({
    name: 'export',
    description: 'export a subtree as JSON lines, excluding ephemeral znodes',
    args: '[path]',
    options: [['-o, --output <file>', 'write to a file', checkOutput]],
    async run(session, [path = '/'], { output }) {
      const { zk, signal } = session
      if ((await zk.exists(checkPath(path), { signal })) === null) {
        throw new NoNodeError({ operation: 'export', path })
      }
      const out = await LineWriter.open(output)
      let written = 0
      try {
        await holdStores(session, path)
        for await (const line of exportTree(zk, path, { signal })) {
          await out.write(line.trimEnd())
          written++
        }
        await out.end()
      } finally {
        await out.abandonUnlessEnded()
      }
      return { value: undefined, text: output === undefined ? '' : `${count(written, 'znode')} in ${output}` }
    },
  }),
  operation<Pick<ImportOptions, 'existing' | 'maxCounterGap'>>({
    name: 'import',
    description: "import znodes from an 'export' file; use - for standard input",
    args: '<file> [path]',
    options: [
      ['--existing <what>', "'fail' (default), 'keep' or 'replace' existing znodes", parseExisting],
      [
        '--max-counter-gap <number>',
        "the most that a parent's sequence counter may be advanced (default: 10000000)",
        wholeNumber(0),
      ],
    ],
    writes: true,
    writesMany: true,
    subject: ([, path = '/']) => path,
    async run({ zk, signal }, [file = '', path = '/'], { existing, maxCounterGap }) {
      const options = { existing, maxCounterGap, createParents: true, signal }
      const { hasZnodesFrom } = await import('@conclave/recipes')
      const exportedAtMs = file === '-' ? undefined : statSync(file, { throwIfNoEntry: false })?.mtimeMs
      const areNew = !(await hasZnodesFrom(zk, exportedAtMs ?? Infinity))
      const summary = await importTree(zk, checkPath(path), chunksOf(file), options)
      if (summary.created + summary.existing === 0)
        throw new UsageError(
          `${file === '-' ? 'standard input' : `'${file}'`} has no znodes: its export may have failed`,
        )
      for (const parent of summary.lowCounters ?? [])
        warn(
          `sequential znodes below ${parent} will repeat numbers: check its access list and its quota, and import again with --existing keep and a higher --max-counter-gap`,
        )
      if (areNew) await raiseOrWarn(zk, signal)
      const others = summary.existing === 0 ? '' : `, ${summary.existing} existed`
      return { value: summary, text: `${count(summary.created, 'znode')} created${others}` }
    },
  }),
  operation({
    name: 'raise-tokens',
    description: 'after data loss, raise the fencing tokens of locks and elections above all earlier tokens',
    args: '[above]',
    writes: true,
    subject: () => TOKEN_OFFSET_PATH,
    async run({ zk, signal }, [above = '0']) {
      if (!/^\d{1,19}$/.test(above) || BigInt(above) >= MAX_RAISED_TOKEN)
        throw new UsageError(`'${above}' is not a fencing token: a whole number below ${MAX_RAISED_TOKEN}`)
      const { raiseFencingTokens } = await import('@conclave/recipes')
      const token = await raiseFencingTokens(zk, { above: BigInt(above), signal })
      return { value: { above: String(token) }, text: `The next fencing tokens are above ${token}.` }
    },
  }),
  operation({
    name: 'diff',
    description: 'compare znodes with another ensemble: + only there, - only here, ! different data',
    args: '<servers> [path]',
    async run({ zk, signal, connect }, [servers = '', path = '/']) {
      const other = await connect(servers)
      try {
        const differences = await compare(zk, other, checkPath(path), signal)
        const text = differences.map(({ path: at, change }) => `${SIGNS[change]} ${at}`).join('\n')
        return { value: differences, text }
      } finally {
        await other.close()
      }
    },
  }),
]

async function raiseOrWarn(zk: ZooKeeper, signal: AbortSignal): Promise<void> {
  const { raiseFencingTokens } = await import('@conclave/recipes')
  try {
    await raiseFencingTokens(zk, { signal })
    say(TOKENS_RAISED)
  } catch (error) {
    if (codeOf(error) !== 'NO_AUTH') throw error
    warn(TOKENS_REFUSED)
  }
}

/** Opens the file only when somebody reads it, so that no error of its stream goes unhandled. */
async function* chunksOf(file: string): AsyncGenerator<Uint8Array> {
  try {
    yield* (file === '-' ? standardInput() : createReadStream(file)) as AsyncIterable<Uint8Array>
  } catch (error) {
    throw new UsageError(`cannot read '${file}' (${codeOf(error) ?? messageOf(error)})`, error)
  }
}

function checkOutput(file: string): string {
  if (existsSync(dirname(file))) return file
  throw new UsageError(`cannot write to '${file}': its folder does not exist`)
}

function parseExisting(text: string): ImportOptions['existing'] {
  if (text === 'fail' || text === 'keep' || text === 'replace') return text
  throw new UsageError(`'${text}' is not 'fail', 'keep' or 'replace'`)
}

/** Leaves out ephemeral znodes, the servers' own, and those that either side hides. */
async function compare(
  here: ZooKeeper,
  there: ZooKeeper,
  path: string,
  signal: AbortSignal,
): Promise<Difference[]> {
  const hidden = new HiddenZnodes(here, path)
  const found = await Promise.all(
    [here, there].map(zk => persistentPaths(zk, path, { signal, onHidden: hidden.add })),
  )
  const [ours, theirs] = found.map(paths => new Set(paths.filter(at => !hidden.covers(at))))
  hidden.report()
  const differences: Difference[] = []
  const shared: string[] = []
  for (const at of ours!) {
    if (theirs!.has(at)) shared.push(at)
    else differences.push({ path: at, change: 'removed' })
  }
  for (const at of theirs!) if (!ours!.has(at)) differences.push({ path: at, change: 'added' })
  for (let start = 0; start < shared.length; start += WINDOW) {
    const window = shared.slice(start, start + WINDOW)
    const equal = await Promise.all(window.map(at => hasEqualData(here, there, at, signal)))
    window.forEach((at, i) => equal[i] === true || differences.push({ path: at, change: 'changed' }))
  }
  return differences.toSorted((a, b) => (a.path < b.path ? -1 : 1))
}

async function persistentPaths(zk: ZooKeeper, root: string, options: WalkOptions): Promise<string[]> {
  const paths: string[] = []
  for await (const { path, stat } of zk.walk(root, options)) {
    const isReserved = ['/zookeeper', SHORT_LEASES_PATH].some(
      own => path === own || path.startsWith(`${own}/`),
    )
    if (stat.ephemeralOwner === 0n && !isReserved) paths.push(path)
  }
  return paths
}

async function hasEqualData(
  here: ZooKeeper,
  there: ZooKeeper,
  path: string,
  signal: AbortSignal,
): Promise<boolean> {
  const read = async (zk: ZooKeeper): Promise<Buffer | null | undefined> => {
    try {
      return (await zk.getData(path, { signal })).data
    } catch (error) {
      if (error instanceof NoNodeError) return undefined
      throw error
    }
  }
  const [ours, theirs] = await Promise.all([read(here), read(there)])
  if (ours === undefined || theirs === undefined) return ours === theirs
  // A znode without data and one with empty data look the same to most programs.
  return Buffer.compare(ours ?? Buffer.alloc(0), theirs ?? Buffer.alloc(0)) === 0
}

/** Call this before an export. The clusters in it keep the objects that an import of the file will need. */
async function holdStores({ zk, isReadOnly }: ZkSession, path: string): Promise<void> {
  const { children = [] } = (await zk.getChildren(CLUSTERS).catch(() => undefined)) ?? {}
  for (const name of children) {
    const root = `${CLUSTERS}/${name}`
    if (!['/', CLUSTERS, root].includes(path)) continue
    if ((await zk.exists(`${root}/${STORE_HOLD_NAME}`).catch(() => null)) === null) continue
    const lacks = `export lacks the objects in the store of cluster ${name}`
    try {
      if (isReadOnly) throw new Error('--read-only forbids that')
      const { holdStoreOf } = await import('@conclave/cluster')
      const untilMs = await holdStoreOf(zk, name, DEFAULT_STORE_HOLD_MS)
      say(`The ${lacks}. They stay there until ${new Date(untilMs).toISOString()}.`)
    } catch (error) {
      warn(`the ${lacks}, and cannot hold them there (${messageOf(error)}); use 'conclave backup'`)
    }
  }
}
