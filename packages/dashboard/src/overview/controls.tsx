import type { ClusterView, Node } from '@conclave/gateway'
import type { JSX } from 'preact'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'

export function offers({ unavailableControls = [] }: ClusterView, action: string): boolean {
  return !unavailableControls.some(each => each === action)
}

/** Buttons that break the cluster on purpose. Only a gateway beside an agent offers them. */
export function Controls({ view }: { readonly view: ClusterView }): JSX.Element | null {
  const { isBusy, failure, act } = useAction()
  if (!view.hasControls) return null
  const isUp = ({ state }: Node): boolean => state === 'up'
  const leader = view.nodes.find(node => node.role === 'leader' && isUp(node))
  const worker = view.nodes.findLast(node => node.role === 'worker' && isUp(node))
  const button = (name: string, node: Node | undefined, action: string): JSX.Element => (
    <button
      class={action === 'kill' ? 'btn kill' : 'btn'}
      disabled={isBusy || node === undefined}
      onClick={() => act('POST', url`/nodes/${node!.id}/${action}`)}
    >
      {name}
    </button>
  )
  return (
    <div class="btns" role="group" aria-label="Break the cluster on purpose">
      <span class={failure === undefined ? 'note invitation' : 'note'}>{failure ?? 'Try to break it:'}</span>
      {/* A hub leads, and no agent runs it. */}
      {view.hubs === undefined
        ? button('Kill the leader', leader, 'kill')
        : button('Kill a worker', worker, 'kill')}
      {offers(view, 'freeze') && button('Freeze a worker', worker, 'freeze')}
      {offers(view, 'isolate') && button('Isolate a worker', worker, 'isolate')}
      <button class="btn" disabled={isBusy} onClick={() => act('POST', '/nodes')}>
        Add a node
      </button>
    </div>
  )
}
