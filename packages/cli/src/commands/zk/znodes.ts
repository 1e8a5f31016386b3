import { NoNodeError, NotEmptyError, type CreateMode, type Stat } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { baseName, parentPath } from '@conclave/protocol'
import { checkPath } from '../../input/znode-path.ts'
import { parseAcl } from '../../input/access-list.ts'
import { operation, type Answer, type Operation, type ZkSession } from './operation.ts'
import { HiddenZnodes } from './refusals.ts'
import { dataAsJson, describeData, describeList, describeStat } from './text.ts'
import { longDuration, positive, wholeNumber } from '../../input/quantities.ts'

interface ReadFlags {
  readonly s?: true
  readonly w?: true
}

const STAT = ['-s', 'also print the stat'] as const
const WATCH = ['-w', 'report the next change'] as const
const VERSION = ['-v <version>', 'only if the znode has this version', wholeNumber(0, 2 ** 31 - 1)] as const

/** Operations on znodes and their data. */
export const znodeOperations: readonly Operation[] = [
  operation<ReadFlags & { readonly R?: true }>({
    name: 'ls',
    description: 'list the children of a znode',
    args: '<path>',
    options: [STAT, WATCH, ['-R', 'list all descendants with their paths']],
    async run(session, [path = ''], { s, w, R }) {
      checkPath(path)
      if (R === true) return listAll(session, path)
      const watch = w === true ? session.onEvent : undefined
      const { children, stat } = await session.zk.getChildren(path, { watch, signal: session.signal })
      const names = children.toSorted()
      return {
        value: s === true ? { children: names, stat } : names,
        text: withStat(describeList(names), s === true ? stat : undefined),
        watches: w === true ? 'once' : undefined,
      }
    },
  }),
  operation({
    name: 'tree',
    description: 'print a znode and its descendants as a tree',
    args: '[path]',
    async run(session, [path = '/']) {
      const paths = await pathsFrom(session, checkPath(path))
      return { value: paths, text: drawTree(path, paths) }
    },
  }),
  operation<ReadFlags>({
    name: 'get',
    description: 'print the data of a znode',
    args: '<path>',
    options: [STAT, WATCH],
    async run({ zk, signal, onEvent }, [path = ''], { s, w }) {
      const watch = w === true ? onEvent : undefined
      const { data, stat } = await zk.getData(checkPath(path), { watch, signal })
      return {
        value: { path, ...dataAsJson(data), stat },
        text: withStat(describeData(data), s === true ? stat : undefined),
        watches: w === true ? 'once' : undefined,
      }
    },
  }),
  operation<ReadFlags>({
    name: 'stat',
    description: 'print the stat of a znode',
    args: '<path>',
    options: [WATCH],
    async run({ zk, signal, onEvent }, [path = ''], { w }) {
      const watch = w === true ? onEvent : undefined
      const { stat } = await zk.getData(checkPath(path), { watch, signal })
      return { value: stat, text: describeStat(stat), watches: w === true ? 'once' : undefined }
    },
  }),
  operation<{ readonly s?: true; readonly e?: true; readonly c?: true; readonly t?: number }>({
    name: 'create',
    description: 'create a znode',
    args: '<path> [data] [acl]',
    options: [
      ['-s', 'add a sequence number to its name'],
      ['-e', 'ephemeral: delete it when this session ends'],
      ['-c', 'container: delete it once its last child is deleted'],
      [
        '-t <ttl>',
        'TTL: delete it after this long with no children or changes; a bare number means milliseconds',
        text => positive(longDuration(text, 'ms')),
      ],
    ],
    writes: true,
    async run({ zk, signal }, [path = '', data = null, acl], options) {
      const mode = modeOf(options)
      const create = zk.create(checkPath(path, options.s === true), data, {
        mode,
        ttlMs: options.t,
        acl: acl === undefined ? undefined : parseAcl(acl),
        signal,
      })
      const created = await create.catch((error: unknown) => {
        if (!(error instanceof NoNodeError)) throw error
        throw new UsageError(`there is no parent ${parentPath(path)} for ${path}: create it first`, error)
      })
      return { value: { path: created.path }, text: `Created ${created.path}` }
    },
  }),
  operation<{ readonly s?: true; readonly v?: number }>({
    name: 'set',
    description: "set a znode's data",
    args: '<path> <data>',
    options: [STAT, VERSION],
    writes: true,
    async run({ zk, signal }, [path = '', data = ''], { s, v }) {
      const stat = await zk.setData(checkPath(path), data, { expectedVersion: v, signal })
      return { value: { path, stat }, text: s === true ? describeStat(stat) : '' }
    },
  }),
  operation<{ readonly v?: number }>({
    name: 'delete',
    description: 'delete a znode without children',
    args: '<path>',
    options: [VERSION],
    writes: true,
    async run({ zk, signal }, [path = ''], { v }) {
      try {
        await zk.delete(checkPath(path), { expectedVersion: v, signal })
      } catch (error) {
        if (!(error instanceof NotEmptyError)) throw error
        throw new UsageError(`${path} has children; 'deleteall ${path}' deletes them, too`, error)
      }
      return { value: { path }, text: '' }
    },
  }),
  operation({
    name: 'deleteall',
    description: 'delete a znode and all its descendants',
    args: '<path>',
    options: [['-b <size>', 'ignored; accepted for zkCli scripts that set a batch size', wholeNumber(1)]],
    writes: true,
    writesMany: true,
    async run({ zk, signal }, [path = '']) {
      await zk.deleteRecursive(checkPath(path), { signal })
      return { value: { path }, text: '' }
    },
  }),
  operation({
    name: 'sync',
    description: 'wait for the server to catch up with all committed changes',
    args: '[path]',
    async run({ zk, signal }, [path = '/']) {
      await zk.sync(checkPath(path), { signal })
      return { value: { path }, text: 'Sync is OK' }
    },
  }),
  operation({
    name: 'getEphemerals',
    description: 'list the ephemeral znodes of this session',
    args: '[path]',
    async run({ zk, signal }, [path = '/']) {
      const paths = (await zk.getEphemerals(checkPath(path), { signal })).toSorted()
      return { value: paths, text: describeList(paths) }
    },
  }),
  operation({
    name: 'getAllChildrenNumber',
    description: 'count the descendants of a znode',
    args: '<path>',
    async run({ zk, signal }, [path = '']) {
      const count = await zk.getAllChildrenNumber(checkPath(path), { signal })
      return { value: count, text: String(count) }
    },
  }),
]

async function listAll(session: ZkSession, path: string): Promise<Answer> {
  // `walk` finds nothing if the znode does not exist.
  await session.zk.getChildren(path, { signal: session.signal })
  const paths = await pathsFrom(session, path)
  return { value: paths, text: paths.join('\n') }
}

/** A znode that this session may not read appears without its descendants, because its parent lists it. */
async function pathsFrom({ zk, signal }: ZkSession, root: string): Promise<string[]> {
  const hidden = new HiddenZnodes(zk, root)
  const paths: string[] = []
  for await (const znode of zk.walk(root, { signal, onHidden: hidden.add })) paths.push(znode.path)
  hidden.report()
  return inTreeOrder([...paths, ...hidden.paths])
}

/** Each znode before its children, and siblings by name. */
function inTreeOrder(paths: readonly string[]): string[] {
  // The slash must come before every other character, so that `/a/b` comes before `/a-b`.
  const keys = new Map(paths.map(path => [path, path.replaceAll('/', '\u0000')]))
  return paths.toSorted((a, b) => (keys.get(a)! < keys.get(b)! ? -1 : 1))
}

/** `paths` are in tree order, and begin with `root`. */
function drawTree(root: string, paths: readonly string[]): string {
  const depthOf = (path: string): number => (path === '/' ? 0 : path.split('/').length - 1)
  const depths = paths.map(depthOf)
  /** For each depth, whether a later sibling follows. */
  const hasNext: boolean[] = []
  const lines = Array<string>(paths.length)
  for (let i = paths.length - 1; i >= 0; i--) {
    const depth = depths[i]! - depths[0]!
    hasNext.length = Math.min(hasNext.length, depth + 1)
    const indent = Array.from({ length: Math.max(0, depth - 1) }, (_, above) =>
      hasNext[above + 1] === true ? '│   ' : '    ',
    ).join('')
    const branch = depth === 0 ? '' : hasNext[depth] === true ? '├── ' : '└── '
    lines[i] = indent + branch + (depth === 0 ? root : baseName(paths[i]!))
    hasNext[depth] = true
  }
  return lines.join('\n')
}

function withStat(text: string, stat: Stat | undefined): string {
  return stat === undefined ? text : `${text}\n${describeStat(stat)}`
}

function modeOf({
  s,
  e,
  c,
  t,
}: {
  readonly s?: true
  readonly e?: true
  readonly c?: true
  readonly t?: number
}): CreateMode {
  if (c === true && (s === true || e === true || t !== undefined)) {
    throw new UsageError('a container cannot be sequential or ephemeral or have a time to live')
  }
  if (e === true && t !== undefined) throw new UsageError('an ephemeral znode has no time to live')
  if (c === true) return 'container'
  if (t !== undefined) return s === true ? 'persistentSequentialWithTtl' : 'persistentWithTtl'
  if (e === true) return s === true ? 'ephemeralSequential' : 'ephemeral'
  return s === true ? 'persistentSequential' : 'persistent'
}
