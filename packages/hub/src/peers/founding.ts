// When a hub may start its server. An empty server that votes could elect a server that lacks acknowledged writes. So it votes only
// beside a *seed*: the hub that founds the cluster, that brings the data of a single hub, or that an operator has chosen.

/** What a hub tells its peers. */
export interface PeerState {
  /** `single`: the data of a hub without peers. */
  readonly data: 'none' | 'single' | 'shared'
  readonly isSeed: boolean
  /** It was started with `--restore`. */
  readonly hasBackup: boolean
  /** It can tell a first start from three lost disks: by its store, or by the permission of `hub init` or `hub bootstrap`. */
  readonly mayFound: boolean
}

/** A hub as this hub sees it. */
export type Seen = { readonly id: number; readonly name: string } & (
  | (PeerState & { readonly problem?: undefined; readonly refusal?: undefined })
  /** `refusal`: its answer has a newer format, or its release is too old. */
  | { readonly problem: string; readonly isMismatch: boolean; readonly refusal?: Error }
)
type Known = Seen & PeerState

export type Step =
  /** `found` and `adopt` make this hub the seed. `join` starts an empty server without a vote. */
  | { readonly type: 'start' | 'found' | 'adopt' | 'vote' | 'join' }
  /** `isBrief`: the wait ends without an operator. */
  | { readonly type: 'wait' | 'refuse'; readonly reason: string; readonly isBrief?: true }

const NO_FOUNDER =
  "no hub has data; to restore a backup, pass --restore FILE to one hub or to its 'conclave hub join --systemd'; " +
  "to create an empty cluster, run 'conclave hub bootstrap' with one hub's --data"

export function nextStep(self: Known, others: readonly Seen[]): Step {
  const problems = others
    .flatMap(({ name, problem }) => (problem === undefined ? [] : `${name} ${problem}`))
    .join('; ')
  // With one such peer, either side may be the wrong one.
  if (others.every(other => other.problem !== undefined && other.isMismatch))
    return { type: 'refuse', reason: problems }
  if (self.data === 'shared') return { type: 'start' }
  if (problems !== '')
    return { type: 'wait', reason: `it has no data of the cluster, so it needs both peers: ${problems}` }
  const known = others as readonly Known[]
  const filled = known.filter(({ data }) => data !== 'none')
  if (self.data === 'none') return stepOfEmptyHub(self, known, filled)
  if (filled.length === 0) return { type: 'adopt' }
  const reason = `it has the data of a single hub, and ${filled[0]!.name} has data too; only one of the three may bring data`
  return { type: 'refuse', reason }
}

function stepOfEmptyHub(self: Known, others: readonly Known[], filled: readonly Known[]): Step {
  if (others.every(({ data }) => data === 'shared')) return { type: 'join' }
  if (self.isSeed) return { type: 'vote' }
  const waitFor = ({ name }: Known): Step => ({
    type: 'wait',
    reason: `${name} begins the cluster`,
    isBrief: true,
  })
  const seed = others.find(({ isSeed, data }) => isSeed || data === 'single')
  if (seed !== undefined) {
    const third = others.find(other => other !== seed)!
    // Two empty voters could outvote the seed.
    return seed.data !== 'single' && third.data === 'none' && self.id < third.id
      ? { type: 'vote' }
      : waitFor(seed)
  }
  if (filled.length > 0) {
    const advice = "bring a second disk back, or run 'conclave hub recover' there"
    return {
      type: 'wait',
      reason: `only ${filled[0]!.name} has data, which may lack the last writes; ${advice}`,
    }
  }
  const [founder] = [self, ...others]
    .filter(({ hasBackup, mayFound }) => hasBackup || mayFound)
    .sort((a, b) => Number(b.hasBackup) - Number(a.hasBackup) || a.id - b.id)
  if (founder === undefined) return { type: 'wait', reason: NO_FOUNDER }
  return founder === self ? { type: 'found' } : waitFor(founder)
}
