import { forShell } from '@conclave/core'
import { ADVISORY, groupOf, ofCluster, type ProblemKind, type ProblemRule } from './problem.ts'
import { nameOrCount } from './words.ts'

interface StoreWords {
  /** Follows `The store` or `it`. */
  readonly predicateOf: (nodes: string) => string
  readonly consequence: string
  readonly advice: string
}

function ofStore(kind: ProblemKind, { predicateOf, consequence, advice }: StoreWords): ProblemRule {
  return ({ store, cluster = 'default' }) => {
    const cases = store?.problems.filter(each => each.refusesToLead === (kind === 'storeForeign')) ?? []
    const ids = cases.map(({ nodeId }) => nodeId)
    return groupOf(
      kind,
      // An outage hits all nodes, so each cause is one problem.
      [...new Set(cases.map(({ reason }) => reason))],
      reason => {
        const nodes = cases.flatMap(each => (each.reason === reason ? each.nodeId : [])).join(', ')
        const message = `it ${predicateOf(`${nodes} of cluster ${cluster}`)}: ${reason}`
        return { scope: 'store', name: store!.location ?? 'valueStore', severity: 'warning', message, advice }
      },
      reason => ({
        title: `The store ${predicateOf(nameOrCount(ids, 'node'))}`,
        detail: `The cause: ${reason}. ${consequence}`,
        count: ids.length,
        subject: ids[0],
      }),
    )
  }
}

export const storeUnavailable: ProblemRule = ofStore('storeUnavailable', {
  predicateOf: nodes => `is slow or down for ${nodes}`,
  consequence: 'Nothing is lost. Recent tasks go on, and tasks that need the store wait.',
  advice: 'Bring it back before the queues are full. Nothing is lost, but tasks that need it wait.',
})

export const storeForeign: ProblemRule = ofStore('storeForeign', {
  predicateOf: nodes => `keeps ${nodes} from leading`,
  consequence: 'Each node must see the same store.',
  advice: 'Give all nodes the same store. Until then, fewer nodes can take over from the leader.',
})

export const damaged: ProblemRule = ({ damage = [], cluster = 'default' }) =>
  groupOf(
    'damage',
    damage,
    ({ path, problem, lost }) => ({
      scope: 'record',
      name: path,
      severity: 'warning',
      message: `it ${problem}. At risk: ${lost}`,
      advice: `Run 'conclave repair --cluster ${forShell(cluster)}', which sets it aside, or restore a backup.`,
    }),
    ({ path, problem, lost }) => ({
      title: 'Stored records are damaged',
      detail: `${path} ${problem}. At risk: ${lost}. 'conclave repair' sets it aside.`,
    }),
  )

export const singleCopies: ProblemRule = ({ singleCopies: hosts = [], hubs }) => {
  if (hosts.length === 0) return undefined
  const advice =
    hubs?.survivesLoss !== undefined && hubs.members.length > 1
      ? 'Stop no hub until the hubs have made second copies.'
      : "Add a host, or a store with 'conclave store set'."
  return ofCluster(
    'singleCopies',
    { ...ADVISORY, message: 'some large values have only one copy', advice },
    { title: 'Some large values have only one copy', detail: 'The loss of their disk would lose them.' },
  )
}
