import type { RestoredTrees, RestorePreview, TreeDifference } from '@conclave/cluster'
import { count } from '@conclave/host/base/wording'
import { listSome } from '../../terminal/describe-backup.ts'
import { say, warn } from '../../terminal/output.ts'

const MAX_TREES = 20

/** Returns one line for each thing that the restore replaces, fills or keeps. */
export function describePreview(
  { clusterData, trees }: RestorePreview,
  cluster: string,
  force: boolean,
): string[] {
  const data = `the ${new Intl.ListFormat('en').format(clusterData)} of cluster '${cluster}'`
  const order = ['replaced', 'kept', 'filled']
  const sorted = trees.toSorted((a, b) => order.indexOf(a.action) - order.indexOf(b.action))
  // The operator must see everything that goes.
  const shown = sorted.filter(({ action }, at) => action === 'replaced' || at < MAX_TREES)
  return [
    ...(clusterData.length === 0 ? [] : [force ? `Replaces ${data}.` : `Needs --force to replace ${data}.`]),
    ...shown.map(describeTree),
    ...(shown.length < trees.length
      ? [`'--dry-run --json' names ${count(trees.length - shown.length, 'further tree')}.`]
      : []),
  ]
}

function describeTree({ path, missing, changed, added, examples, action }: TreeDifference): string {
  if (action === 'filled') return `Creates ${count(missing, 'missing znode')} in ${path}.`
  const which = examples.length === 0 ? '' : ` (${listSome(examples, changed + added)})`
  if (action === 'replaced')
    return `Replaces ${path}: overwrites ${count(changed, 'znode')}, deletes ${added} and creates ${missing}${which}.`
  return `Keeps ${path}, which has ${changed} changed, ${added} new and ${count(missing, 'missing znode')}${which}.`
}

/** Returns whether the servers have taken all writes. */
export function reportZnodes({ trees, blockedLocks, lowCounters, occupiedPaths }: RestoredTrees): boolean {
  const kept = trees
    .filter(({ action, missing, changed }) => action === 'kept' && missing + changed > 0)
    .map(({ path }) => path)
  if (kept.length > 0)
    warn(
      `not restored, because of changes since the backup: ${listSome(kept)}; --replace-znodes overwrites the changes`,
    )
  if (occupiedPaths.length > 0)
    warn(`not restored, because ephemeral znodes have these paths: ${listSome(occupiedPaths)}`)
  if (lowCounters.length > 0) warn(`sequential znodes below ${listSome(lowCounters)} will repeat numbers`)
  if (blockedLocks.length > 0)
    say(
      `Blocked ${count(blockedLocks.length, 'lock')} for the time to live, because the holder is unknown: ${listSome(blockedLocks)}. See 'conclave locks'.`,
    )
  const refused = trees.filter(({ refusal }) => refusal !== undefined)
  for (const { path, refusal } of refused) warn(`${path} is only partly restored: ${refusal}`)
  return refused.length === 0
}
