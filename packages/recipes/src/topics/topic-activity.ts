// Lists the subscribers and the busy publishers of this process, so that a test cluster can wait for them.

import type { ZooKeeper } from '@conclave/client'
import type { Endpoint } from '@conclave/core'

interface Participant {
  /** Names the participant in the error of a wait. */
  readonly what: string
  /** Resolves with `undefined` while there is work. Otherwise with a stamp, which each new message changes. */
  readonly idleStamp: () => Promise<string | undefined>
}

/** @internal */
export interface TopicActivity {
  /** Names a publisher or subscriber that has work left. */
  readonly busy: string | undefined
  /** No handler has run between two idle surveys with the same stamp. */
  readonly stamp: string
}

const participants = new Map<Participant, () => Endpoint | undefined>()

/** The returned function removes the participant. */
export function addParticipant(zk: ZooKeeper, participant: Participant): () => void {
  const { endpoint } = zk
  participants.set(participant, () => zk.endpoint ?? endpoint)
  return () => void participants.delete(participant)
}

/** Asks the participants that use this server. @internal */
export async function surveyTopics({ host, port }: Endpoint): Promise<TopicActivity> {
  const own = [...participants].flatMap(([participant, endpointOf]) =>
    endpointOf()?.port === port && endpointOf()?.host === host ? participant : [],
  )
  const stamps = await Promise.all(own.map(({ idleStamp }) => idleStamp().catch(() => undefined)))
  return { busy: own[stamps.indexOf(undefined)]?.what, stamp: stamps.join() }
}
