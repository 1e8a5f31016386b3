import type { ClusterStatus } from '@conclave/cluster'

export interface OwnSize {
  readonly name?: string
  readonly nodes: number
}

/** Returns the warning, or nothing if the program has no target. */
export function describeOverride(
  status: ClusterStatus | undefined,
  { name, nodes }: OwnSize,
  setting: string,
): readonly string[] {
  const target =
    name === undefined ? status?.target : status?.programs?.find(each => each.name === name)?.target
  if (target === undefined || target === null) return []
  const { min, max } = target
  const reset = `conclave scale${name === undefined ? '' : ` --name ${name}`} --reset`
  return [
    `the scaling target of ${min === max ? max : `${min} to ${max}`} for all machines takes precedence over ${setting} ${nodes}; '${reset}' removes the target.`,
  ]
}
