import type { ClusterView } from '@conclave/gateway'
import type { JSX } from 'preact'
import { Facts } from '../frame/facts.tsx'
import { binaryBytes, number } from '../frame/format.ts'

/** Where the cluster's store is, and what the queues keep there. The list of troubles has its problems. */
export function Store({ view }: { readonly view: ClusterView }): JSX.Element | null {
  const { location, contents } = view.store ?? {}
  if (location === undefined) return null
  return (
    <div class="below">
      <section aria-labelledby="h-store">
        <div class="section-head">
          <h2 id="h-store">Store</h2>
          <span class="note">it keeps long backlogs and old outcomes</span>
        </div>
        <Facts
          facts={{
            Location: <code style={{ overflowWrap: 'anywhere' }}>{location}</code>,
            Tasks: contents && number(contents.tasks),
            Outcomes: contents && number(contents.outcomes),
            Objects: contents && number(contents.objects),
            Size: contents && binaryBytes(contents.bytes),
          }}
        />
      </section>
    </div>
  )
}
