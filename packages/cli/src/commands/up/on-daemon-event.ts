import { formatEndpoint, isLoopback, messageOf, type Endpoint } from '@conclave/core'
import type { DaemonEvent } from '@conclave/host/daemon/events'
import { interrupt } from '../../interrupt.ts'
import { say, sayAt, warn } from '../../terminal/output.ts'
import { appWording, tellIfIdle, tellOfReplicas } from './tell-of-replicas.ts'

const CODE_CHANGED = {
  program: 'The program has changed, so its replicas restart',
  tasks: 'The tasks have changed, so the nodes restart',
}
const CODE_KEPT = { program: 'The other replicas keep their code', tasks: 'The nodes keep their code' }

/** Prints the event, or starts the shutdown that it asks for. */
export function onDaemonEvent(event: DaemonEvent): void {
  switch (event.type) {
    case 'downRequested':
      return interrupt()
    case 'unlisted':
      return warn(`'conclave logs' and 'conclave down' will not find this agent: ${messageOf(event.error)}`)
    case 'rivalFound':
      return warn(`${event.description}; this agent runs further replicas`)
    case 'logFailed':
    case 'fallbackKept':
      return warn(event.description)
    case 'online':
      return say('The servers answer, so their plan applies from now on.')
    case 'observerFailed':
      return warn(`the replicas keep running, but 'up' cannot show their cluster: ${messageOf(event.error)}`)
    case 'appStarting':
      return tellOfReplicas(event.agent, appWording(event.name), event.signal)
    case 'appStarted':
      tellIfIdle(event.agent, event.name)
      if (event.listen !== undefined) tellAddress(event.name, event.listen)
      return
    case 'appEnded':
    case 'rolledBack':
      return say(event.description)
    case 'applyFailed':
      return sayAt('error', event.description)
    case 'codeChanged':
      return say(CODE_CHANGED[event.kind])
    case 'codeRejected':
      return sayAt('error', `${CODE_KEPT[event.kind]}: ${messageOf(event.error)}`)
  }
}

function tellAddress(name: string, listen: Endpoint): void {
  const advice = isLoopback(listen.host)
    ? `; to let other machines connect, give it conclave: { listen: '0.0.0.0:${listen.port}' }`
    : ''
  say(`${name} is at http://${formatEndpoint(listen)}${advice}`)
}
