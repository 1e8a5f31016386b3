// The library's table of versioned defaults. It only supplies values of ordinary options, so no other code asks for the version.
// The rows of a released version never change.

import { userDataFolder } from '@conclave/core'
import type { DefaultsVersion } from './versions.ts'

/** The first six take the option `defaults`. The others ask their connection with `withDefaults`. */
export type Call =
  | 'connectCluster'
  | 'joinCluster'
  | 'testCluster'
  | 'ZooKeeper.connect'
  | 'startAgent'
  | 'startLocalCluster'
  | 'service'
  | 'lead'
  | 'serve'
  | 'subscribe'

export interface DefaultOption {
  readonly since: DefaultsVersion
  readonly calls: readonly Call[]
  /** A dot names an option in an object, such as `listen.connectedPath`. It applies only if the caller passes that object. */
  readonly option: string
  readonly value: boolean | number | string
  /** Leaves the value out where it would cause an error, or override an explicit option. */
  readonly condition?: Condition
  /** For the reference page, in Markdown. */
  readonly reason: string
}

interface Condition {
  /** For the reference page, in Markdown. */
  readonly text: string
  holds(options: Readonly<Record<string, unknown>>): boolean
}

export const DEFAULT_OPTIONS: readonly DefaultOption[] = [
  {
    since: '0.10',
    calls: ['connectCluster', 'joinCluster', 'ZooKeeper.connect'],
    option: 'shedLoad',
    value: true,
    reason:
      'Requests that wait for an absent hub [cannot fill the stable port](rules/services.md#load-shedding), so other routes keep working. Catch the errors of calls that you do not await.',
  },
  {
    since: '0.10',
    // A client of `ZooKeeper.connect` may detach its session, which a short lease forbids.
    calls: ['connectCluster', 'joinCluster'],
    option: 'shortLease',
    value: true,
    condition: {
      text: 'without `sessionTimeoutMs`',
      holds: ({ sessionTimeoutMs }) => sessionTimeoutMs === undefined,
    },
    reason:
      'On three hubs, the locks, leaderships and shards of a lost machine [move within 7 s](rules/sessions-and-watches.md#the-short-lease). A holder that is frozen for 6 s loses its session.',
  },
  {
    since: '0.10',
    calls: ['connectCluster', 'joinCluster', 'ZooKeeper.connect'],
    option: 'closeWebSockets',
    value: true,
    reason:
      'An idle WebSocket [does not delay a shutdown](../recipes/graceful-shutdown.md#server-sent-events-and-websockets), and its client reconnects at once.',
  },
  {
    since: '0.10',
    calls: ['connectCluster', 'joinCluster', 'ZooKeeper.connect'],
    option: 'passSignal',
    value: true,
    reason:
      "The function of `closeOnSignal` gets the signal, which [a framework's hooks](../recipes/graceful-shutdown.md#shutdown-hooks-of-fastify-and-nestjs) may need. Replace `closeOnSignal: app.close` with `() => app.close()`.",
  },
  {
    since: '0.10',
    calls: ['service'],
    option: 'prefetch',
    value: true,
    reason:
      'Even the first call of a service works [during a hub outage](rules/services.md#during-a-hub-outage).',
  },
  {
    since: '0.10',
    calls: ['service'],
    option: 'transport',
    value: 'http',
    condition: { text: 'without `fetch`', holds: ({ fetch }) => fetch === undefined },
    reason:
      "Calls need much less CPU time. They [bypass the global `fetch`](rules/services.md#the-http-transport), so pass `'fetch'` if you rely on its stubs, its dispatcher or a proxy.",
  },
  {
    since: '0.10',
    calls: ['service'],
    option: 'preferReachable',
    value: true,
    reason:
      'Calls do not wait 10 s for an instance that [this machine cannot reach](rules/services.md#replicas-that-cannot-be-reached).',
  },
  {
    since: '0.10',
    calls: ['service'],
    option: 'rejectOnFailover',
    value: true,
    reason:
      'A POST to a lost leader or shard owner [rejects at the failover](rules/services.md#retries-and-timeouts), instead of waiting for its timeout.',
  },
  {
    since: '0.10',
    calls: ['lead'],
    option: 'preferReady',
    value: true,
    reason:
      'A leader that [fails its checks](rules/services.md#leaders-that-are-not-ready) or cannot be reached hands over to a replica that can serve.',
  },
  {
    since: '0.10',
    calls: ['serve'],
    option: 'preferReachable',
    value: true,
    reason:
      'Shards leave an owner that [other machines cannot reach](rules/services.md#replicas-that-cannot-be-reached).',
  },
  {
    since: '0.10',
    calls: ['subscribe'],
    option: 'maxLagMs',
    value: 5_000,
    reason:
      "A topic's subscriber that [lags](rules/topics.md#lag) clears `isLive`, so that you can bypass its stale cache.",
  },
  {
    since: '0.10',
    calls: ['testCluster'],
    option: 'awaitSlowSubscribers',
    value: true,
    reason: '`settle` [waits for the handlers of topics](rules/topics.md#in-tests), however slow they are.',
  },
  {
    since: '0.10',
    calls: ['startAgent'],
    option: 'rollback',
    value: true,
    condition: { text: 'with `command`', holds: ({ command }) => command !== undefined },
    reason:
      'A failed deployment [returns every host to the last good release](../guides/deploying.md). With `listen` and without `health`, a replica must answer `HEAD /`.',
  },
  {
    since: '0.10',
    calls: ['startAgent'],
    option: 'startOffline',
    value: true,
    condition: {
      text: 'with `command` and without `outageMs`, if the user has a home folder or `XDG_DATA_HOME`',
      // An offline start ignores `outageMs`, and waits for the servers without a limit.
      holds: ({ command, outageMs }) => command !== undefined && outageMs === undefined && canSavePlan(),
    },
    reason: 'A host that reboots during a hub outage still starts its replicas.',
  },
  {
    since: '0.10',
    calls: ['startAgent'],
    option: 'listen.connectedPath',
    value: '/.conclave/connected',
    reason:
      'A load balancer [can avoid a host that is cut off](rules/programs.md#load-balancing-on-a-stable-port).',
  },
]

/** An agent that starts offline keeps its plan in the user's data folder. Containers often run as a user without one. */
export function canSavePlan(): boolean {
  try {
    userDataFolder()
    return true
  } catch {
    return false
  }
}
