// The questions before each action that can stop a program. Each names everything that the action stops.

import type { ClusterView, Fleet } from '@conclave/gateway'
import { count, number } from '../frame/format.ts'
import type { Question } from '../frame/use-confirmation.tsx'
import { namesOf } from '../live/names.ts'

type Program = NonNullable<ClusterView['programs']>[number]

export function nameInSentence(name: string | null | undefined): string {
  return name ?? 'the unnamed program'
}

export function beforeDrainingHost(host: string, { agents, drained }: Fleet): Question {
  const mayWork = (agent: Fleet['agents'][number]): boolean =>
    agent.host !== host && !drained.some(({ name }) => name === agent.host)
  const own = agents.filter(agent => agent.host === host)
  const programs = [...new Set(own.map(({ program }) => program))].map(program => {
    const here = own.filter(agent => agent.program === program)
    const running = here.flatMap(
      ({ copies, nodes }): readonly unknown[] =>
        copies?.filter(({ state }) => state !== 'down' && state !== 'drained') ?? nodes,
    ).length
    const others = new Set(
      agents.filter(each => each.program === program && mayWork(each)).map(each => each.host),
    )
    const rest =
      others.size === 0
        ? 'No other host can run it, so the program stops.'
        : `It can still run on ${count(others.size, 'other host')}.`
    return `Stops ${count(running, 'replica')} of ${nameInSentence(program)}. ${rest}`
  })
  return {
    title: `Drain all programs on ${host}?`,
    verb: 'Drain the host',
    consequences: [...programs, 'Workers on this host finish their tasks, and get no new ones.'],
  }
}

const FATES = {
  Drain: 'stops until you let it work again',
  Kill: 'exits at once, and its agent replaces it',
  Restart: 'shuts down gracefully, and its agent replaces it',
  Freeze: 'hangs until its agent replaces it',
  Isolate: 'loses its connections',
} as const

export type ReplicaVerb = keyof typeof FATES

/** Returns `undefined` for a plain node, which is no replica of a program. */
export function beforeStoppingReplica(
  verb: ReplicaVerb,
  name: string,
  view: Pick<ClusterView, 'nodes' | 'programs' | 'replicaNames'>,
): Question | undefined {
  const program = view.programs?.find(({ copies }) => copies.some(copy => copy.name === name))
  if (program === undefined) return undefined
  const { host } = program.copies.find(copy => copy.name === name)!
  const others = program.copies.filter(copy => copy.name !== name && copy.condition === 'up').length
  const of = nameInSentence(program.name)
  const question = { title: `${verb} ${namesOf(view).full(name)}?`, verb: `${verb} the replica` }
  if (verb === 'Drain' && view.nodes.some(({ id }) => id === name))
    return {
      ...question,
      consequences: [
        `This replica of ${of} on ${host} is a worker. It gets no more tasks until you let it work again.`,
        'It keeps running and serving requests.',
      ],
    }
  return {
    ...question,
    consequences: [
      `This replica of ${of} on ${host} ${FATES[verb]}.`,
      others === 0
        ? `No other replica is ready, so ${of} stops serving.`
        : `That leaves ${count(others, 'ready replica')}.`,
    ],
  }
}

/** Returns `undefined` if the new target keeps all replicas. */
export function beforeScaling(
  name: string | null,
  present: number,
  { min, max }: NonNullable<Fleet['target']>,
): Question | undefined {
  if (!(min < present)) return undefined
  const of = nameInSentence(name)
  const stopped = `${number(present - min)} of the ${count(present, 'replica')} of ${of}`
  return {
    title: `Scale ${of} down?`,
    verb: 'Scale down',
    consequences: [
      min < max ? `Autoscaling may stop ${stopped}.` : `Stops ${stopped}.`,
      ...(min === 0 ? ['No replica is left then, so the program stops.'] : []),
    ],
  }
}

export function beforeResettingTarget(name: string | null): Question {
  const of = nameInSentence(name)
  return {
    title: `Remove the target of ${of}?`,
    verb: 'Remove the target',
    consequences: [`Each agent of ${of} returns to its own number of replicas, and stops any others.`],
  }
}

export function beforeRestarting({ name, desired }: Pick<Program, 'name' | 'desired'>): Question {
  const of = nameInSentence(name)
  return {
    title: `Restart ${of}?`,
    verb: 'Restart the program',
    consequences: [
      `Replaces ${count(desired, 'replica')} of ${of}, one at a time, with the code that is on each host's disk.`,
    ],
  }
}

export function beforeStopping({ name, desired }: Pick<Program, 'name' | 'desired'>): Question {
  const of = nameInSentence(name)
  return {
    title: `Stop ${of}?`,
    verb: 'Stop the program',
    consequences: [`Stops ${count(desired, 'replica')} of ${of} on all hosts, until you start it again.`],
  }
}
