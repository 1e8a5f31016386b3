import type { ZooKeeper } from '@conclave/client'

/** Leaves an audit line for the leaders of the clusters on these servers. Never rejects. */
export async function auditChange(
  zk: ZooKeeper,
  action: string,
  path: string,
  details?: object,
): Promise<void> {
  // Servers without clusters are common, and the import takes longer than most commands.
  if ((await zk.exists('/conclave').catch(() => null)) === null) return
  const { auditDirectChange } = await import('@conclave/cluster')
  await auditDirectChange(zk, action, path, details)
}
