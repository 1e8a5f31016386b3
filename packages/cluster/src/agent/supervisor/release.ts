import type { ReleaseInfo } from '../../base/members/agent-record.ts'

/** A version of the program on this host. The command belongs to it too, but never changes under one agent. */
export interface Release {
  /** The real path of the working folder. */
  readonly path: string
  /** The variables of the program's files. They stay in the agent's memory. `undefined` removes a variable of the agent. */
  readonly variables: Readonly<Record<string, string | undefined>>
  /** The part that other hosts and views may see. */
  readonly info: ReleaseInfo
}

export function haveSameVariables(a: Release, b: Release): boolean {
  return Object.keys({ ...a.variables, ...b.variables }).every(
    name => a.variables[name] === b.variables[name],
  )
}
