import type { ZooKeeper } from '@conclave/client'
import { codeOf, ConclaveError } from '@conclave/core'
import { ClusterLayout } from '../../base/znodes/layout.ts'

/** Throws if the hub serves another cluster. The agent could never register there, and a command would not say why. */
export async function checkHubCluster(zk: ZooKeeper, cluster: string): Promise<void> {
  const isMissing = await zk.exists(new ClusterLayout(cluster).agents).then(
    stat => stat === null,
    (error: unknown) => codeOf(error) === 'NO_AUTH',
  )
  if (isMissing)
    throw new ConclaveError(
      `there is no cluster '${cluster}' on this hub, which serves only one cluster; to tell programs apart, use --name`,
      {
        code: 'NO_CLUSTER',
      },
    )
}
