import type { Cluster } from '@conclave/cluster'
import { warn } from '../../terminal/output.ts'

/** A stored target overrides `-n`, and outlasts every agent. Never rejects, because a hub's secret may not allow `status`. */
export async function warnOfTarget(
  cluster: Cluster,
  { name, nodes }: { readonly name?: string; readonly nodes: number },
  setting: string = '-n',
): Promise<void> {
  const status = await cluster.status().catch(() => undefined)
  const target =
    name === undefined ? status?.target : status?.programs?.find(each => each.name === name)?.target
  if (target === undefined || target === null) return
  const { min, max } = target
  const reset = `conclave scale${name === undefined ? '' : ` --name ${name}`} --reset`
  warn(
    `the scaling target of ${min === max ? max : `${min} to ${max}`} for all machines takes precedence over ${setting} ${nodes}; '${reset}' removes the target.`,
  )
}
