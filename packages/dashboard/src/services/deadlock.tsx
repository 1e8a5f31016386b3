import type { Locks } from '@conclave/gateway'
import type { JSX } from 'preact'
import { ownerName, useNames } from '../live/names.ts'

type Cycle = Locks['cycles'][number]

/** Processes that wait for each other, and what to do about it. */
export function Deadlock({ cycle }: { readonly cycle: Cycle }): JSX.Element {
  const [first, second] = cycle
  const names = useNames()
  return (
    <div class={cycle.length === 2 ? 'loop drawn' : 'loop'}>
      {cycle.length === 2 && <Circle first={first!} second={second!} />}
      <div>
        <h3>Deadlock</h3>
        {cycle.map(({ waiter, holder, lock }) => (
          <p key={lock}>
            {ownerName(waiter, names)} waits for <b>{lock}</b>, which {ownerName(holder, names)} holds.
          </p>
        ))}
        <p>Restart one of them, and always acquire these locks in the same order.</p>
      </div>
    </div>
  )
}

interface CircleProps {
  readonly first: Cycle[number]
  readonly second: Cycle[number]
}

/** Two processes with an arrow from each one to the other. The text beside it says the same. */
function Circle({ first, second }: CircleProps): JSX.Element {
  const names = useNames()
  return (
    <svg viewBox="0 0 230 100" aria-hidden="true">
      <defs>
        <marker id="tip" viewBox="0 0 7 7" refX="5" refY="3.5" markerWidth="8" markerHeight="8" orient="auto">
          <path d="M0 0L7 3.5L0 7z" />
        </marker>
      </defs>
      <path d="M20 38C44 16 186 16 210 38" marker-end="url(#tip)" />
      <path d="M210 62C186 84 44 84 20 62" marker-end="url(#tip)" />
      <circle cx="12" cy="50" r="6" />
      <circle cx="218" cy="50" r="6" />
      <text x="115" y="14">
        waits for {short(first.lock)}
      </text>
      <text x="115" y="95">
        waits for {short(second.lock)}
      </text>
      <text class="who" x="25" y="54">
        {short(names.short(first.waiter))}
      </text>
      <text class="who end" x="205" y="54">
        {short(names.short(second.waiter))}
      </text>
    </svg>
  )
}

/** The last part of a name, truncated to fit. */
function short(name: string): string {
  const last = name.slice(name.lastIndexOf('/') + 1)
  return last.length > 12 ? `${last.slice(0, 11)}…` : last
}
