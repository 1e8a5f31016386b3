import type { Lock, LockContender, Locks } from '@conclave/gateway'
import { Fragment, type JSX } from 'preact'
import { count, duration, number } from '../frame/format.ts'
import { ownerName, useNames, type Names } from '../live/names.ts'
import { Deadlock } from './deadlock.tsx'

/** How many waiters a lock shows by name. */
const MAX_WAITERS = 6

interface LockListProps extends Locks {
  /** Where the gateway has searched. */
  readonly path: string
  readonly onSearch: (path: string) => void
}

/** The locks in use, each with its holder and its queue. */
export function LockList(props: LockListProps): JSX.Element {
  const { atMs, locks, cycles, hiddenZnodes, isComplete, path, onSearch } = props
  return (
    <section>
      <div class="section-head">
        <h2>Locks</h2>
        {locks.length > 0 && <span class="note">holder first, then the queue</span>}
      </div>
      {(!isComplete || path !== '/') && (
        <p class="note search">
          {!isComplete && 'There are too many znodes to search all. '}
          <label>
            Search below{' '}
            <input
              class="field mono"
              defaultValue={path}
              onChange={({ currentTarget: { value } }) =>
                onSearch(value.startsWith('/') ? value : `/${value}`)
              }
            />
          </label>
        </p>
      )}
      {hiddenZnodes > 0 && (
        <p class="note search">
          The gateway may not read {count(hiddenZnodes, 'znode')}, so locks can be missing.
        </p>
      )}
      {cycles.map(cycle => (
        <Deadlock key={cycle.map(({ lock }) => lock).join()} cycle={cycle} />
      ))}
      {locks.length === 0 && (
        <p class="note">
          Run a program under a lock: <code class="box">npx conclave lock /locks/report -- ./report.sh</code>
        </p>
      )}
      {locks.map(each => (
        <LockRow key={each.path} lock={each} atMs={atMs} />
      ))}
    </section>
  )
}

function LockRow({ lock, atMs }: { readonly lock: Lock; readonly atMs: number }): JSX.Element {
  const { path, holders, waiters, moreContenders } = lock
  const names = useNames()
  const more = Math.max(0, waiters.length - MAX_WAITERS) + moreContenders
  return (
    <div class="lock">
      <div>
        <b>{path}</b>
        <span class="note">{describeTime(holders, atMs)}</span>
      </div>
      <div class="queue">
        {holders.map(each => (
          <span key={each.path} class="holds">
            {nameOf(each, names)}
          </span>
        ))}
        {waiters.slice(0, MAX_WAITERS).map(each => (
          <Fragment key={each.path}>
            <em />
            <span>{nameOf(each, names)}</span>
          </Fragment>
        ))}
        {more > 0 && <small>{number(more)} more</small>}
      </div>
    </div>
  )
}

function describeTime(holders: readonly LockContender[], atMs: number): string {
  if (holders[0] === undefined) return 'kept for its first waiter'
  const { expiresAtMs } = holders[0]
  if (expiresAtMs === null) return 'held until its release'
  if (expiresAtMs !== undefined)
    return expiresAtMs > atMs
      ? `expires in ${duration(expiresAtMs - atMs)}`
      : `expired ${duration(atMs - expiresAtMs)} ago`
  const oldest = Math.min(...holders.map(({ sinceMs }) => sinceMs))
  // An upper bound: the time includes the holder's wait for the lock.
  return `held for at most ${duration(Math.max(0, atMs - oldest))}`
}

/** A TTL lock keeps its owner, because `locks release --owner` needs that text. */
function nameOf({ owner, isReader, expiresAtMs }: LockContender, names: Names): string {
  const name = expiresAtMs === undefined ? ownerName(owner, names) : owner
  return isReader ? `${name} (reads)` : name
}
