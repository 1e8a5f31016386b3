import type { ZooKeeper } from '@conclave/client'
import { childPath, pathProblem } from '@conclave/protocol'
import { ifReadable, readElection, SERVICE_PROBLEMS_ROOT } from '@conclave/recipes'
import { readShardOutages, type ShardOutage } from '../shards/read-shards.ts'
import {
  decodeProblemRecord,
  electionOf,
  serviceOfFolder,
  type ErrorIdentity,
  type ProblemRecord,
  type RecordKind,
} from './problem-record.ts'

const MAX_SERVICES = 100
/** For each service and kind. */
const MAX_RECORDS = 20
const MAX_PROBLEMS = 100
const MAX_NAMED_PROCESSES = 3
const MAX_NAMED_SHARDS = 10

/** An outage of a service, as its replicas and callers report it. @internal */
export interface ServiceProblem {
  /** The name, or the path of a service outside `/services`. */
  readonly service: string
  /**
   * `noLeader`: `lead` has rejected, and no candidate is left. `noOwner`: shards fail to load, or no replica serves them.
   * `unreachable`: calls cannot connect to a listed address. `tokensFell`: fencing tokens have gone back.
   */
  readonly kind: 'noLeader' | 'noOwner' | 'unreachable' | 'tokensFell'
  /** How many shards have no owner, and the first ten of them. */
  readonly shards?: { readonly count: number; readonly first: readonly number[] } | undefined
  /** The `host:port` that is unreachable. */
  readonly address?: string | undefined
  /** The error of the first process. Absent if no replica serves the shards. */
  readonly error?: ErrorIdentity | undefined
  /** The `host:pid` of up to 20 processes that report it. */
  readonly processes: readonly string[]
}

/** Lists up to 100 problems, unreachable addresses last. Takes two reads if nobody has reported any, and no service has shards. @internal */
export async function readServiceProblems(zk: ZooKeeper, signal?: AbortSignal): Promise<ServiceProblem[]> {
  const [folders, outages] = await Promise.all([
    childrenOf(zk, SERVICE_PROBLEMS_ROOT, signal),
    readShardOutages(zk, signal),
  ])
  const reported = await Promise.all(
    folders.slice(0, MAX_SERVICES).map(folder => readService(zk, folder, signal)),
  )
  const isMinor = ({ kind }: ServiceProblem): number => Number(kind === 'unreachable')
  return [...reported.flat(), ...outages.map(problemOf)]
    .sort((a, b) => isMinor(a) - isMinor(b))
    .slice(0, MAX_PROBLEMS)
}

/** Returns one sentence without its full stop, such as `10.0.0.2:80 is unreachable from web-1:4711 (ETIMEDOUT)`. @internal */
export function describeServiceProblem({ kind, address, shards, error, processes }: ServiceProblem): string {
  if (error === undefined) return 'no shard has an owner, because no replica serves shards'
  const named = processes.slice(0, MAX_NAMED_PROCESSES).join(', ')
  const who = processes.length > MAX_NAMED_PROCESSES ? `${named} and others` : named
  if (kind === 'unreachable') return `${address} is unreachable from ${who} (${error.code ?? error.name})`
  if (kind === 'tokensFell')
    return `fencing tokens have gone back in ${who}; run 'conclave zk raise-tokens', and then restart the replicas`
  const where = `${who} (${error.name}${error.code === undefined ? '' : ` ${error.code}`})`
  if (shards === undefined) return `no replica leads, because lead() has rejected in ${where}`
  const { count, first } = shards
  if (count === 1) return `shard ${first[0]} has no owner, because it fails to load in ${where}`
  const others = count > first.length ? ` and ${count - first.length} more` : ''
  return `shards ${first.join(', ')}${others} have no owner, because they fail to load in ${where}`
}

function problemOf({ service, shards, failures = [] }: ShardOutage): ServiceProblem {
  return {
    service,
    kind: 'noOwner',
    shards: { count: shards.length, first: shards.slice(0, MAX_NAMED_SHARDS) },
    error: failures[0]?.error,
    processes: [...new Set(failures.map(({ process }) => process))],
  }
}

async function readService(
  zk: ZooKeeper,
  folderName: string,
  signal: AbortSignal | undefined,
): Promise<ServiceProblem[]> {
  const service = serviceOfFolder(folderName)
  const election = electionOf(service)
  if (pathProblem(election) !== undefined) return []
  const folder = childPath(SERVICE_PROBLEMS_ROOT, folderName)
  const names = await childrenOf(zk, folder, signal)
  const read = async (kind: RecordKind): Promise<ProblemRecord[]> => {
    const wanted = names.filter(name => name.startsWith(`${kind}-`)).slice(0, MAX_RECORDS)
    const znodes = await Promise.all(
      wanted.map(name => ifReadable(zk.getData(childPath(folder, name), { signal }))),
    )
    return znodes
      .flatMap(znode => decodeProblemRecord(znode?.data ?? null) ?? [])
      .sort((a, b) => a.process.localeCompare(b.process))
  }
  const [rejections, calls, falls] = await Promise.all([read('lead'), read('calls'), read('tokens')])
  // A waiting candidate is about to lead, so a failover is no problem.
  const isLeaderless = rejections.length > 0 && (await readElection(zk, election, { signal })) === undefined
  return [
    ...(isLeaderless ? sumUp(service, 'noLeader', rejections) : []),
    ...sumUp(service, 'tokensFell', falls),
    ...sumUp(service, 'unreachable', calls),
  ]
}

/** Returns one problem for each address, or a single problem for the other kinds. */
function sumUp(
  service: string,
  kind: ServiceProblem['kind'],
  records: readonly ProblemRecord[],
): ServiceProblem[] {
  const problems = new Map<string | undefined, ServiceProblem>()
  for (const { process, failures } of records)
    for (const { address, error } of failures) {
      if ((address !== undefined) !== (kind === 'unreachable')) continue
      const known = problems.get(address) ?? { service, kind, address, error, processes: [] }
      problems.set(address, { ...known, processes: [...new Set([...known.processes, process])] })
    }
  return [...problems.values()].sort((a, b) => (a.address ?? '').localeCompare(b.address ?? ''))
}

async function childrenOf(zk: ZooKeeper, path: string, signal: AbortSignal | undefined): Promise<string[]> {
  return [...((await ifReadable(zk.getChildren(path, { signal })))?.children ?? [])].sort()
}
