import type { ClusterView, Node } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useConfirmation } from '../frame/use-confirmation.tsx'
import { electionName } from '../live/names.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { beforeStoppingReplica, type ReplicaVerb } from './stop-questions.ts'

export function offers({ unavailableControls = [] }: ClusterView, action: string): boolean {
  return !unavailableControls.some(each => each === action)
}

interface ControlsProps {
  readonly view: ClusterView
  readonly target: 'service' | 'nodes'
}

/** Buttons that break the cluster on purpose. Only a gateway beside an agent offers them. */
export function Controls({ view, target }: ControlsProps): JSX.Element | null {
  const { isBusy, failure, act } = useAction()
  const { ask, dialog } = useConfirmation()
  if (!view.hasControls) return null
  const isUp = ({ state }: Node): boolean => state === 'up'
  const leader = view.nodes.find(node => node.role === 'leader' && isUp(node))
  const worker = view.nodes.findLast(node => node.role === 'worker' && isUp(node))
  const serviceLeader = view.programs
    ?.flatMap(({ copies }) => copies)
    .find(({ leads }) => leads !== undefined)
  const hasElections = (view.elections?.length ?? 0) > 0
  const button = (name: string, node: Pick<Node, 'id'> | undefined, verb: ReplicaVerb): JSX.Element => (
    <button
      class={verb === 'Kill' ? 'btn kill' : 'btn'}
      disabled={isBusy || node === undefined}
      onClick={() =>
        ask(beforeStoppingReplica(verb, node!.id, view), () =>
          act('POST', url`/nodes/${node!.id}/${verb.toLowerCase()}`),
        )
      }
    >
      {name}
    </button>
  )
  const group = (label: string, buttons: JSX.Element): JSX.Element => (
    <div class="btns" role="group" aria-label={label}>
      <span class={failure === undefined ? 'note invitation' : 'note'}>{failure ?? 'Try to break it:'}</span>
      {buttons}
      {dialog}
    </div>
  )
  if (target === 'service') {
    if (serviceLeader === undefined) return dialog
    const name = `Kill the leader of ${electionName(serviceLeader.leads![0]!)}`
    return group('Break the service on purpose', button(name, { id: serviceLeader.name }, 'Kill'))
  }
  return group(
    'Break the cluster on purpose',
    <>
      {/* A hub leads, and no agent runs it. */}
      {view.hubs === undefined
        ? button(hasElections ? 'Kill the queue leader' : 'Kill the leader', leader, 'Kill')
        : button('Kill a worker', worker, 'Kill')}
      {offers(view, 'freeze') && button('Freeze a worker', worker, 'Freeze')}
      {offers(view, 'isolate') && button('Isolate a worker', worker, 'Isolate')}
      <button class="btn" disabled={isBusy} onClick={() => act('POST', '/nodes')}>
        Add a node
      </button>
    </>,
  )
}
