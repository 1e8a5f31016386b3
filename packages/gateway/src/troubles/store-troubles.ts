import type { TroubleKind } from '../contract/troubles.ts'
import type { Finder } from './facts.ts'
import { nameOrCount } from './words.ts'

function ofProblems(kind: TroubleKind, titleOf: (nodes: string) => string, consequence: string): Finder {
  return ({ store }) => {
    const cases = store?.problems.filter(each => each.refusesToLead === (kind === 'storeForeign')) ?? []
    const [first] = cases
    if (first === undefined) return undefined
    const ids = cases.map(({ nodeId }) => nodeId)
    return {
      kind,
      severity: 'warning',
      title: titleOf(nameOrCount(ids, 'node')),
      detail: `The cause: ${first.reason}. ${consequence}`,
      count: ids.length,
      view: 'overview',
      subject: first.nodeId,
    }
  }
}

/** The most urgent first. */
export const STORE_FINDERS: readonly Finder[] = [
  ofProblems(
    'storeUnavailable',
    nodes => `The store is slow or down for ${nodes}`,
    'Nothing is lost. Recent tasks go on, and tasks that need the store wait.',
  ),
  ofProblems(
    'storeForeign',
    nodes => `The store keeps ${nodes} from leading`,
    'Each node must see the same store.',
  ),
]
