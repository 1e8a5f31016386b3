import type { ServiceShards } from '@conclave/gateway'
import type { JSX } from 'preact'
import { count, number } from '../frame/format.ts'
import { useNames } from '../live/names.ts'
import { useRead } from '../live/use-read.ts'

/** How many shards each replica owns. It shows nothing unless a service has shards. */
export function ShardTables(): JSX.Element {
  const names = useNames()
  const { result } = useRead<{ readonly services: readonly ServiceShards[] }>('/shards', { everyMs: 2_000 })
  return (
    <>
      {result?.services.map(({ service, count: total, ownerless, replicas }) => (
        <section key={service} aria-label={`Shards of ${service}`}>
          <div class="section-head">
            <h2>Shards of {service}</h2>
            <span class="note">{count(total, 'shard')}</span>
            {ownerless > 0 && <span class="chip dead">{number(ownerless)} without an owner</span>}
          </div>
          <table>
            <thead>
              <tr>
                <th>Replica</th>
                <th class="wide">Address</th>
                <th>State</th>
                <th class="right">Shards</th>
              </tr>
            </thead>
            <tbody>
              {replicas.map(({ process, address, state, shards }) => (
                <tr key={`${process} ${address}`}>
                  <td class="mono name" title={process}>
                    {names.full(process)}
                  </td>
                  <td class="mono wide">{address}</td>
                  <td>{state === 'ready' ? state : <span class="chip">{state}</span>}</td>
                  <td class="right">{number(shards)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </section>
      ))}
    </>
  )
}
