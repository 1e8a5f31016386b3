import type { WatchedEvent, WatchSelection } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { checkPath } from '../../input/znode-path.ts'
import { operation, type Operation, type ZkSession } from './operation.ts'

type Mode = 'PERSISTENT' | 'PERSISTENT_RECURSIVE'

/** Operations on watches. */
export const watchOperations: readonly Operation[] = [
  operation<{ readonly m?: Mode }>({
    name: 'addWatch',
    description: 'report every change to a znode and its descendants',
    args: '<path>',
    options: [
      [
        '-m <mode>',
        'PERSISTENT_RECURSIVE (default), or PERSISTENT for one znode and its children',
        parseMode,
      ],
    ],
    async run(session, [path = ''], { m = 'PERSISTENT_RECURSIVE' }) {
      await closePersistentWatch(session, checkPath(path))
      const watch = await session.zk.watch(path, { recursive: m === 'PERSISTENT_RECURSIVE' })
      session.persistentWatches.set(path, watch)
      void (async () => {
        for await (const event of watch) session.onEvent(event as WatchedEvent)
      })()
      return { value: { path, mode: m }, text: '', watches: 'on' }
    },
  }),
  operation<{ readonly c?: true; readonly d?: true; readonly a?: true; readonly l?: true }>({
    name: 'removewatches',
    description: "remove this session's watches on a path",
    args: '<path>',
    options: [
      ['-c', 'only child watches'],
      ['-d', 'only data watches'],
      ['-a', 'all (default)'],
      ['-l', 'remove them locally even when disconnected; the server drops them automatically'],
    ],
    async run(session, [path = ''], { c, d, l }) {
      if (c === true && d === true) throw new UsageError('-c and -d exclude each other; -a removes both')
      const which: WatchSelection = c === true ? 'children' : d === true ? 'data' : 'any'
      if (l === true && session.zk.endpoint === undefined) {
        session.zk.forgetWatcher(checkPath(path), session.onEvent)
        return { value: { path }, text: '' }
      }
      const hadPersistent = which === 'any' && (await closePersistentWatch(session, checkPath(path)))
      if (!hadPersistent) await session.zk.removeWatches(path, which)
      return { value: { path }, text: '' }
    },
  }),
]

function parseMode(text: string): Mode {
  const mode = text.toUpperCase()
  if (mode === 'PERSISTENT' || mode === 'PERSISTENT_RECURSIVE') return mode
  throw new UsageError(`there is no mode '${text}': use PERSISTENT or PERSISTENT_RECURSIVE`)
}

async function closePersistentWatch(session: ZkSession, path: string): Promise<boolean> {
  const watch = session.persistentWatches.get(path)
  if (watch === undefined) return false
  session.persistentWatches.delete(path)
  await watch.close()
  return true
}
