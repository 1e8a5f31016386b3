import type { ZooKeeper } from '@conclave/client'
import { NewerFormatError } from '@conclave/core'
import { settingDamage } from '../../storage/store/spare-setting.ts'
import type { Ledger } from '../../queues/ledger/ledger.ts'
import { decodeNote, parseNoteName } from '../../queues/leader/records/changed-queues.ts'
import { loadLedger, PAGES_AHEAD, problemOf } from '../../queues/leader/records/ledger-loader.ts'
import { LOST } from '../../queues/model/lost.ts'
import { checkInbox } from '../../queues/leader/records/missing-frames.ts'
import { RecordReader } from '../../queues/leader/records/record-reader.ts'
import { readOutcomes } from '../../queues/ledger/outcomes/outcome.ts'
import { decodeFrame, parseInboxName } from '../../queues/model/inbox-frame.ts'
import {
  damageOf,
  decodeLosses,
  MISSING,
  type Cost,
  type Damage,
  type Loss,
} from '../../base/znodes/damage.ts'
import { identityDamage } from '../../base/znodes/cluster-id.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { ClusterLayout } from '../../base/znodes/layout.ts'
import { secretDamage } from '../../base/znodes/secret-seal.ts'
import { ServerCopies } from '../../storage/values/server-copies.ts'
import { checkJob } from './check-job.ts'
import { StoreCheck, type DamageOptions } from './store-check.ts'
import { fleetDamage, scheduleDamage } from './damaged-records.ts'
import { programAt } from '../../fleet/records/program-records.ts'
import { isLost, lossOf, readRoster } from '../../base/znodes/roster.ts'

/** Damage as a command finds it. `isUnreadable` marks an object that the store may still have. */
export type Finding = Damage & { readonly isUnreadable?: true }

export function findingOf(loss: Loss): Finding {
  return { ...damageOf(loss), ...(loss.isUnreadable === true && { isUnreadable: true }) }
}

/** Reads all records of a cluster while it works, and returns those that are damaged or missing. @internal */
export async function findDamage(
  zk: ZooKeeper,
  cluster: string,
  signal?: AbortSignal,
  options: DamageOptions = {},
): Promise<Finding[]> {
  return (await findLosses(zk, cluster, signal, options)).map(findingOf)
}

export async function findLosses(
  zk: ZooKeeper,
  cluster: string,
  signal: AbortSignal | undefined,
  options: DamageOptions,
): Promise<Loss[]> {
  const layout = new ClusterLayout(cluster)
  await using store = await StoreCheck.open({ zk, layout }, options, signal)
  const reader = new RecordReader(zk, layout.queues, signal)
  const namesIn = async (path: string): Promise<string[]> =>
    [...((await reader.list(path))?.children ?? [])].sort()
  const check = async (path: string, judge: typeof fleetDamage): Promise<Loss[]> => {
    const znode = await zk.getData(path, { signal }).catch(ignoring('NO_NODE'))
    return znode === undefined ? [] : judge(path, znode.data)
  }
  const found = await check(layout.damage, (_, data) => decodeLosses(data))
  const published = new Set(found.map(({ path }) => path))
  found.push(...(await checkQueues(reader, store)).filter(({ path }) => !published.has(path)))
  for (const jobId of await namesIn(layout.jobs)) {
    signal?.throwIfAborted()
    found.push(...(await checkJob(zk, layout, jobId)))
  }
  for (const name of await namesIn(layout.schedules))
    found.push(...(await check(layout.schedule(name), scheduleDamage)))
  found.push(...(await new ServerCopies({ zk, layout }).findDamage(signal)))
  found.push(...(await store.values()), ...(await settingDamage({ zk, layout })))
  for (const path of await readRoster({ zk, layout }))
    if (await isLost({ zk, layout }, path)) found.push(lossOf(layout, path))
  found.push(...(await check(layout.fleet, fleetDamage)))
  for (const path of (await namesIn(layout.fleet)).map(name => `${layout.fleet}/${name}`))
    if (programAt(path) !== undefined) found.push(...(await check(path, fleetDamage)))
  return [...found, ...(await secretDamage({ zk, layout })), ...(await identityDamage({ zk, layout }))]
}

async function checkQueues(reader: RecordReader, store: StoreCheck): Promise<Loss[]> {
  const { root, head, inbox } = reader.layout
  if ((await reader.list(root)) === undefined) return []
  const versionOfHead = async (): Promise<bigint | undefined> =>
    (await reader.read(head).catch(() => undefined))?.stat.mzxid
  const before = await versionOfHead()
  const found: Loss[] = []
  const check = async (
    paths: string[],
    cost: Cost,
    decode: (data: Buffer, path: string) => unknown,
  ): Promise<void> => {
    for (const [path, read] of reader.readAhead(paths, PAGES_AHEAD)) {
      const problem = await problemOf(read, data => decode(data, path))
      // The leader deletes the frames that it has taken, and old notes.
      if (problem !== undefined && (problem !== MISSING || cost === LOST.outcomes))
        found.push({ path, problem, ...cost })
    }
  }
  let loaded: Ledger | undefined
  try {
    const { ledger, damage, pageNames } = await loadLedger(reader, {})
    loaded = ledger
    found.push(...damage)
    const pages = ledger.outcomePages.map(({ number }) => reader.layout.page(number))
    await check(pages, LOST.outcomes, (data, path) => readOutcomes(data, path))
    const notes = pageNames.filter(name => parseNoteName(name) !== undefined)
    await check(
      notes.map(name => reader.layout.page(name)),
      LOST.nothing,
      decodeNote,
    )
    found.push(...(await checkInbox(reader)).damage)
    const frames = (await reader.list(inbox))?.children.filter(name => parseInboxName(name) !== undefined)
    if (frames === undefined) found.push({ path: inbox, problem: MISSING, ...LOST.inbox })
    await check(
      (frames ?? []).map(name => `${inbox}/${name}`),
      LOST.inbox,
      decodeFrame,
    )
  } catch (error) {
    if (!(error instanceof NewerFormatError)) throw error
  }
  const isSame = (await versionOfHead()) === before
  const objects =
    (loaded && (await store.pages(loaded, async () => (await loadLedger(reader, {})).ledger))) ?? []
  if (isSame) return [...found, ...objects]
  // A fold has deleted records meanwhile, and has replaced the head and the log.
  return found
    .filter(
      ({ path, problem, isHarmless }) =>
        problem !== MISSING && isHarmless !== true && path !== head && !path.startsWith(reader.layout.log),
    )
    .concat(objects)
}
