import type { Stat } from '@conclave/client'

/** Tells a cluster from a copy by `zk import`, whose root is another znode. A restore and `ensemble adopt` keep the root. */
export function birthOf(root: Pick<Stat, 'czxid' | 'ctime'>): string {
  return `${root.czxid}-${root.ctime}`
}
