/** Something that is wrong with a hub. */
export interface HubProblem {
  /** What is affected. Later releases may add values. */
  readonly check: 'quorum' | 'leader' | 'store' | 'disk' | 'memory' | 'clock' | 'peer' | 'identity'
  readonly cause: string
  readonly remedy: string
}

/** The state of one hub. */
export interface HubHealth {
  /** Among three hubs: its entry in `--peers`, with the port. */
  readonly name: string
  /** `away`: it sends applications to the other hubs. `silent`: it does not answer. `unknown`: it has not reported its health yet. */
  readonly state: 'starting' | 'serving' | 'away' | 'silent' | 'unknown'
  readonly problems: readonly HubProblem[]
}

/** The state of a cluster's hubs. */
export interface HubsHealth {
  readonly members: readonly HubHealth[]
  /** Whether the cluster would go on after the loss of any one more machine. Absent if the hubs do not run the servers. */
  readonly survivesLoss?: boolean | undefined
}

/**
 * Merges the views of several hubs. For each hub, the first view that names it decides. Hubs on an existing
 * ensemble know only themselves.
 */
export function mergeHubs(views: readonly HubsHealth[]): HubsHealth | undefined {
  const members = views
    .flatMap(view => view.members)
    .filter(({ name }, i, all) => all.findIndex(each => each.name === name) === i)
  return views[0] && { ...views[0], members: members.sort((a, b) => (a.name < b.name ? -1 : 1)) }
}
