import type { ReleaseInfo } from './status.ts'

/** What an app of an ecosystem file expects from its supervisor. @internal */
export interface Conventions {
  /** This variable gets the replica's number. */
  readonly instanceVariable: string
  /** The replica's number is added to this variable. */
  readonly incrementedVariable?: string | undefined
  /**
   * `assigned`: the agent chooses `PORT`. Otherwise the variable stays as it is. With `own`, a listener on that port is the replica.
   * With `shared`, it may be another program.
   */
  readonly port: 'assigned' | 'own' | 'shared'
  /** Whether the process gets an IPC channel of Node.js. */
  readonly hasChannel: boolean
  /** Set if the replica sends `ready` over the channel. Until a replica has done so, the agent waits only this long. */
  readonly readyTimeoutMs?: number | undefined
  /** The replica stops at SIGINT, or else at the message `shutdown`. */
  readonly stopsByMessage: boolean
  /** The healer waits this long after a replica has exited by itself. Exit code 0 is then no failure. */
  readonly restartDelayMs?: number | undefined
  /** Set if no stable port or port range leads to the assigned `PORT`. It says how to add a stable port. */
  readonly unreachableAdvice?: string | undefined
}

/** How to run a program, as far as its files say. It stays in the agent's memory. @internal */
export interface Recipe {
  /** `undefined` removes a variable of the agent. */
  readonly variables: Readonly<Record<string, string | undefined>>
  /** The absolute name of the working folder, with its links unresolved. Default: the agent's own. */
  readonly folder?: string | undefined
  /** Replaces the agent's `command`. In a pinned release, its paths through `folder` lead to the release's own folder. */
  readonly command?: readonly string[] | undefined
  readonly conventions?: Conventions | undefined
}

/** A version of the program on this host. */
export interface Release extends Omit<Recipe, 'folder'> {
  /** The real path of the working folder. */
  readonly path: string
  /** The part that other hosts and views may see. */
  readonly info: ReleaseInfo
}

export function haveSameRecipe(a: Omit<Recipe, 'folder'>, b: Omit<Recipe, 'folder'>): boolean {
  return (
    JSON.stringify([a.command, a.conventions]) === JSON.stringify([b.command, b.conventions]) &&
    Object.keys({ ...a.variables, ...b.variables }).every(name => a.variables[name] === b.variables[name])
  )
}
