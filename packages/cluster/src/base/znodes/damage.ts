import { isRecord, messageOf, parseJson } from '@conclave/core'
import { ignoring } from './ignoring.ts'
import type { ClusterLayout, ClusterZnodes } from './layout.ts'
import { fieldsInText } from './old-damage.ts'
import { untilAnswered } from './until-answered.ts'

/** A stored record of a cluster that is damaged or missing. */
export interface Damage {
  /** The path of its znode, or the file or the URL of an object in the store. */
  readonly path: string
  /** What is wrong with it, such as `is missing`. */
  readonly problem: string
  /** What `conclave repair` gives up with it. */
  readonly lost: string
}

/** What is wrong with a record or an object. */
export interface Problem extends Pick<Damage, 'problem'> {
  /** Whether the store may still have the object. No repair gives such an object up. */
  readonly isUnreadable?: boolean | undefined
}

/** Damage with the fields that logic needs. Its texts are only for people. */
export interface Loss extends Damage, Problem {
  /** Whether nothing is lost, as when other records have the same information. */
  readonly isHarmless?: boolean | undefined
  /** How many tasks are lost, as far as the record tells. */
  readonly tasks?: number | undefined
  /** Whether a leader loads the record only on demand, and so cannot write it again from its memory. */
  readonly isNotInMemory?: boolean | undefined
  /** The queues that wait for a repair. The published list keeps only `all`. */
  readonly stops?: readonly string[] | 'all' | undefined
}

/** What goes with a record. */
export type Cost = Omit<Loss, 'path' | keyof Problem>

/** Keeps a published list far below the size of a znode. */
export const MAX_LISTED = 100

export const MISSING = 'is missing'
export const CHANGED = 'is not what Conclave has written there'
export const FORBIDDEN = 'may not be read'
export const UNREADABLE = 'cannot be read now'
export const LOST_SETTINGS = "the settings of 'conclave scale' and 'conclave drain'"

interface DamageTotals {
  readonly records: number
  /** How many tasks are at risk, as far as the records tell. */
  readonly tasks: number
}

/** An entry of the published list. Without `lostTasks`, it has only the fields of `Damage`. */
type ListedLoss = Omit<Loss, 'tasks'> & { readonly lostTasks?: number }

export function unreadable(cause: unknown): Problem {
  return { problem: `${UNREADABLE}: ${messageOf(cause)}`, isUnreadable: true }
}

/**
 * The totals of the unlisted records follow the list. Earlier releases skip that entry. Readers take the totals from
 * the last entry, so no other entry may have a field `tasks`.
 */
export function encodeDamage(all: readonly Loss[]): string {
  const listed = all
    .slice(0, MAX_LISTED)
    .map((each): ListedLoss => ({ ...withFlags(each), lostTasks: each.tasks ?? 0 }))
  const rest = all.slice(MAX_LISTED)
  const totals: DamageTotals[] = rest.length === 0 ? [] : [{ records: rest.length, tasks: tasksIn(rest) }]
  return JSON.stringify([...listed, ...totals])
}

/**
 * Counts all damaged records, and their tasks. `listed` is the damage that a status shows. `published` adds
 * the records beyond that list, and has the counts of tasks.
 */
export function totalsOf(listed: readonly Damage[], published: Uint8Array | null): DamageTotals {
  const list = parseJson(published)
  const last: unknown = Array.isArray(list) ? list.at(-1) : undefined
  const unlisted = (name: keyof DamageTotals): number => (isRecord(last) && Number(last[name])) || 0
  return {
    records: listed.length + unlisted('records'),
    tasks: tasksIn(decodeLosses(published)) + unlisted('tasks'),
  }
}

/** Reads the list that the leader publishes, with only the fields that users see. */
export function decodeDamage(data: Uint8Array | null): Damage[] {
  return decodeLosses(data).map(damageOf)
}

/** Reads the list that the leader publishes. */
export function decodeLosses(data: Uint8Array | null): Loss[] {
  const list = parseJson(data)
  return (Array.isArray(list) ? list.filter(isDamage) : []).map((each: ListedLoss) =>
    each.lostTasks === undefined
      ? { ...damageOf(each), ...fieldsInText(each) }
      : { ...withFlags(each), tasks: each.lostTasks },
  )
}

function withFlags(loss: Loss): Omit<Loss, 'tasks'> {
  const { isHarmless, isUnreadable, isNotInMemory, stops } = loss
  return {
    ...damageOf(loss),
    isHarmless,
    isUnreadable,
    isNotInMemory,
    stops: stops === 'all' ? stops : undefined,
  }
}

export function damageOf({ path, problem, lost }: Damage): Damage {
  return { path, problem, lost }
}

export function tasksIn(losses: readonly Loss[]): number {
  return losses.reduce((sum, { tasks = 0 }) => sum + tasks, 0)
}

function isDamage(value: unknown): value is Damage {
  return isRecord(value) && ['path', 'problem', 'lost'].every(name => typeof value[name] === 'string')
}

export function isZnodeOf({ root }: ClusterLayout, path: string): boolean {
  return path.startsWith(`${root}/`)
}

/** Copies a damaged znode into the folder `set-aside`, unless it is gone, may not be read, or is an object of the store. */
export async function keepCopy(
  { zk, layout }: ClusterZnodes,
  path: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  if (!isZnodeOf(layout, path)) return
  const copy = async (): Promise<void> => {
    const { data, stat } = await zk.getData(path)
    const name = path.slice(layout.root.length + 1).replaceAll('/', '-')
    await zk.ensurePath(layout.setAside)
    await zk.create(`${layout.setAside}/${name}.${stat.mzxid.toString(16)}`, data)
  }
  await untilAnswered(zk, copy, signal).catch(ignoring('NO_NODE', 'NO_AUTH', 'NODE_EXISTS'))
}
