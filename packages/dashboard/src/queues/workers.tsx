import type { ClusterView, Node } from '@conclave/gateway'
import type { ComponentChildren, JSX } from 'preact'
import { moveOf } from '../frame/absence.tsx'
import { addressOf } from '../frame/address.ts'
import { count, number, shortTime } from '../frame/format.ts'
import { useNames } from '../live/names.ts'

type ServedQueue = NonNullable<Node['queues']>[number]

/** The card of a node lists all of its queues. */
const MAX_QUEUES_IN_ROW = 12

/** An absent worker may only be cut off, and may still have tasks. */
const isListed = ({ state, absence }: Node): boolean => state !== 'dead' || absence !== undefined

/** The nodes that have slots for certain queues, such as the processes that call `queue.work`. */
export function WorkersByNode({ nodes }: { readonly nodes: readonly Node[] }): JSX.Element | null {
  const workers = nodes.filter(node => isListed(node) && (node.queues ?? []).length > 0)
  if (workers.length === 0) return null
  return (
    <Table head={<th>Queues</th>}>
      {workers.map(node => (
        <Row key={node.id} node={node}>
          <td class="text">
            <ServedQueues node={node} />
          </td>
        </Row>
      ))}
    </Table>
  )
}

export function ServedQueues({ node }: { readonly node: Node }): JSX.Element {
  const { queues = [] } = node
  return (
    <ul class="served">
      {queues.slice(0, MAX_QUEUES_IN_ROW).map(served => (
        <li key={served.queue}>
          <a class="link" href={addressOf('queues', served.queue)}>
            {served.queue}
          </a>{' '}
          <span class="note">{count(served.slots, 'slot')}</span> <State node={node} served={served} />
        </li>
      ))}
      {queues.length > MAX_QUEUES_IN_ROW && (
        <li class="note">and {number(queues.length - MAX_QUEUES_IN_ROW)} more</li>
      )}
    </ul>
  )
}

/** The nodes that have slots for one queue. */
export function Workers({
  view,
  queue,
}: {
  readonly view: ClusterView
  readonly queue: string
}): JSX.Element | null {
  const rows = view.nodes
    .filter(isListed)
    .flatMap(node =>
      (node.queues ?? []).filter(served => served.queue === queue).map(served => ({ node, served })),
    )
  if (rows.length === 0) return null
  const head = (
    <>
      <th>Handlers</th>
      <th class="right">Slots</th>
      <th class="right">State</th>
    </>
  )
  return (
    <Table head={head}>
      {rows.map(({ node, served }) => (
        <Row key={node.id} node={node}>
          <td class="text">{handlersOf(served)}</td>
          <td class="right">{number(served.slots)}</td>
          <td class="right">
            <State node={node} served={served} />
          </td>
        </Row>
      ))}
    </Table>
  )
}

function Table({
  head,
  children,
}: {
  readonly head: JSX.Element
  readonly children: ComponentChildren
}): JSX.Element {
  return (
    <section class="workers sub" aria-labelledby="h-workers">
      <div class="section-head">
        <h2 id="h-workers">Workers</h2>
      </div>
      <table>
        <thead>
          <tr>
            <th>Node</th>
            <th class="wide">Host</th>
            {head}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </section>
  )
}

function Row({ node, children }: { readonly node: Node; readonly children: ComponentChildren }): JSX.Element {
  const names = useNames()
  return (
    <tr>
      <td>
        <a class="link mono" href={addressOf('overview', node.id)}>
          {names.short(node.id)}
        </a>
      </td>
      <td class="wide">{node.host}</td>
      {children}
    </tr>
  )
}

function handlersOf({ handlers }: ServedQueue): string {
  if (handlers === undefined) return 'task modules'
  return handlers.includes('*') ? 'all tasks' : handlers.join(', ')
}

function State({ node, served }: { readonly node: Node; readonly served: ServedQueue }): JSX.Element {
  if (node.absence !== undefined)
    return (
      <span class="chip sick" title={`Its work moves ${moveOf(node.absence)}`}>
        absent since {shortTime(node.absence.sinceMs)}
      </span>
    )
  const state = node.state === 'up' ? served.state : node.state
  return <span class={state === 'working' ? 'chip' : 'chip sick'}>{state}</span>
}
