import type { ZooKeeper } from '@conclave/client'
import { parseJson } from '@conclave/core'
import { decodeInstance, isSpringPayload } from '@conclave/discovery'
import { baseName, parentPath } from '@conclave/protocol'
import { formatNumber, type Finding } from './finding.ts'
import { ifAllowed, WINDOW } from './tree.ts'
import type { ObservedZnode } from './znode-findings.ts'

/** Znodes of other sizes are no instances, and are not read. */
const MIN_BYTES = 100
const MAX_BYTES = 300_000
/** A folder is no service if none of its first children is an instance. */
const SAMPLE = 3

interface ObservedInstance {
  readonly id: string
  readonly isForSpring: boolean
  /** Whether Spring fails on it, and therefore on its whole service. */
  readonly breaksSpring: boolean
}

/** Finds the services that Spring Cloud ZooKeeper would misread, in each registry that has instances in its format. */
export async function examineRegistries(
  zk: ZooKeeper,
  znodes: readonly ObservedZnode[],
  signal: AbortSignal,
): Promise<Finding[]> {
  const folders = new Map<string, string[]>()
  for (const { path, stat } of znodes) {
    if (stat.dataLength < MIN_BYTES || stat.dataLength > MAX_BYTES || path.lastIndexOf('/') === 0) continue
    const siblings = folders.get(parentPath(path)) ?? []
    siblings.push(path)
    folders.set(parentPath(path), siblings)
  }
  const sampled = await readServices(
    zk,
    [...folders.values()].flatMap(paths => paths.slice(0, SAMPLE)),
    signal,
  )
  const services = [
    ...(await readServices(
      zk,
      [...sampled.keys()].flatMap(path => folders.get(path)!),
      signal,
    )),
  ]
  const withSpring = new Set(
    services.filter(([, all]) => all.some(each => each.isForSpring)).map(([path]) => parentPath(path)),
  )
  return services.flatMap(([path, instances]) =>
    withSpring.has(parentPath(path)) ? mixture(path, instances) : [],
  )
}

function mixture(where: string, instances: readonly ObservedInstance[]): Finding[] {
  const others = instances.filter(each => !each.isForSpring)
  const example = others.find(each => each.breaksSpring) ?? others[0]
  if (example === undefined) return []
  const harm = example.breaksSpring
    ? 'finds no instance of this service'
    : 'calls them even while they fail or are in maintenance'
  return [
    {
      check: 'registry',
      where,
      problem: `The registry has instances for Spring Cloud ZooKeeper, but ${formatNumber(others.length)} of the ${formatNumber(instances.length)} here, such as ${example.id}, lack its format. Spring ${harm}.`,
      advice:
        "If Spring Cloud ZooKeeper calls this service, give --format spring to 'conclave services serve' and 'register', and { format: 'spring' } to ServiceRegistry.",
    },
  ]
}

/** The instances among these znodes, by the path of their service. */
async function readServices(
  zk: ZooKeeper,
  paths: readonly string[],
  signal: AbortSignal,
): Promise<Map<string, ObservedInstance[]>> {
  const services = new Map<string, ObservedInstance[]>()
  for (let start = 0; start < paths.length; start += WINDOW) {
    signal.throwIfAborted()
    const window = paths.slice(start, start + WINDOW)
    const reads = await Promise.all(window.map(path => ifAllowed(zk.getData(path))))
    for (const [at, path] of window.entries()) {
      const data = reads[at]?.data ?? null
      const instance = decodeInstance(data, baseName(path))
      if (instance === undefined) continue
      const { id, payload, port, sslPort } = instance
      const isForSpring = isSpringPayload((parseJson(data) as { payload?: unknown }).payload)
      const instances = services.get(parentPath(path)) ?? []
      instances.push({ id, isForSpring, breaksSpring: payload !== null || (port ?? sslPort) === null })
      services.set(parentPath(path), instances)
    }
  }
  return services
}
