import type { Configs, Locks, Services } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { count, number } from '../frame/format.ts'
import { useParameter } from '../frame/use-parameters.ts'
import { url } from '../live/url.ts'
import { useRead } from '../live/use-read.ts'
import { ConfigTable } from './config-table.tsx'
import { isResting, isUp, withGone, type ShownService } from './gone-instances.ts'
import { LockList } from './lock-list.tsx'
import { ServiceTable } from './service-table.tsx'
import { ShardTables } from './shard-tables.tsx'

/** What programs coordinate through the cluster's servers: services, locks and configuration. */
export function ServicesAndLocks(): JSX.Element {
  const [lockPath = '/', setLockPath] = useParameter('locks')
  /** Counts the changes that this page has made. */
  const [revision, setRevision] = useState(0)
  const live = { everyMs: 2_000, revision: String(revision) }
  const services = useRead<Services>('/services', live)
  const locks = useRead<Locks>(url`/locks?path=${lockPath}`, { everyMs: 2_000 })
  const configs = useRead<Configs>('/config', live)
  const [shown, setShown] = useState<readonly ShownService[]>([])
  useEffect(() => {
    const { result } = services
    if (result !== undefined) setShown(last => withGone(last, result.services, Date.now()))
  }, [services.result])
  const onWritten = (): void => setRevision(last => last + 1)
  const failure = services.failure ?? locks.failure ?? configs.failure
  return (
    <>
      <div class="head">
        <div>
          <h1>{headline(services.result === undefined || failure !== undefined ? undefined : shown)}</h1>
          <p class="more">
            {failure ?? details(services.result === undefined ? undefined : shown, locks.result)}
          </p>
        </div>
      </div>
      <div class="two">
        <div>
          {services.result !== undefined && (
            <ServiceTable total={services.result.total} services={shown} onWritten={onWritten} />
          )}
          <ShardTables />
          {configs.result !== undefined && <ConfigTable {...configs.result} onWritten={onWritten} />}
        </div>
        <div>
          {locks.result !== undefined && (
            <LockList {...locks.result} path={lockPath} onSearch={setLockPath} />
          )}
        </div>
      </div>
    </>
  )
}

function headline(services: readonly ShownService[] | undefined): string {
  if (services === undefined) return 'Services & locks'
  const instances = services.flatMap(each => each.instances)
  if (instances.length === 0) return 'No services yet'
  const up = instances.filter(isUp).length
  return `${number(up)} of ${count(instances.length, 'instance')} ${up === 1 ? 'is' : 'are'} up`
}

function details(services: readonly ShownService[] | undefined, locks: Locks | undefined): string {
  if (services === undefined || locks === undefined) return 'Reading …'
  const instances = services.flatMap(each => each.instances)
  const gone = instances.filter(({ goneAtMs }) => goneAtMs !== undefined).length
  const resting = instances.filter(isResting).length
  const failing = instances.filter(({ isFailing, goneAtMs }) => isFailing && goneAtMs === undefined).length
  const { length } = locks.locks.filter(({ holders }) => (holders[0]?.expiresAtMs ?? Infinity) > locks.atMs)
  return [
    resting > 0 && `${count(resting, 'instance')} ${resting === 1 ? 'is' : 'are'} in maintenance.`,
    failing > 0 && `${count(failing, 'instance')} ${failing === 1 ? 'is' : 'are'} failing.`,
    gone > 0 && `${count(gone, 'instance')} ${gone === 1 ? 'has' : 'have'} disappeared.`,
    length === 0 ? 'No lock is in use.' : `${count(length, 'lock')} ${length === 1 ? 'is' : 'are'} in use.`,
    locks.cycles.length > 0 &&
      `There ${locks.cycles.length === 1 ? 'is' : 'are'} ${count(locks.cycles.length, 'deadlock')}.`,
  ]
    .filter(Boolean)
    .join(' ')
}
