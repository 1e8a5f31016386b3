import type { HubHealth, HubsHealth } from '@conclave/cluster'
import { paint, shown, type Shown } from '../../terminal/shown.ts'

export function describeHubs(hubs: HubsHealth | undefined): readonly (Shown | string)[] {
  if (hubs === undefined) return []
  return [
    shown`hubs     ${String(hubs.members.length)}${describeSurvival(hubs)}`,
    ...hubs.members.flatMap(({ name, state, problems }) => [
      shown`  ${name}  ${describeState(state)}`,
      ...problems.map(({ cause, remedy }) => shown`    ${paint(cause, 'bad')}\n      ${remedy}`),
    ]),
  ]
}

function describeState(state: HubHealth['state']): Shown | string {
  const states = {
    serving: 'serves',
    unknown: 'has not reported its health yet',
    starting: paint('starts', 'warning'),
    away: paint('sends its applications away', 'bad'),
    silent: paint('does not answer', 'bad'),
  }
  return states[state] ?? state
}

function describeSurvival({ members, survivesLoss }: HubsHealth): Shown | string {
  if (survivesLoss === undefined) return ''
  if (survivesLoss) return '  the cluster would survive the loss of one more machine'
  if (members.length === 1) return '  the cluster stops while this machine is down'
  return shown`  ${paint('the cluster may not survive the loss of one more machine', 'bad')}`
}
