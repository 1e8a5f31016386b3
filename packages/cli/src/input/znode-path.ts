import { UsageError } from '@conclave/core'
import { pathProblem } from '@conclave/protocol'

/** Returns the path. Throws `UsageError` if no znode can have it. With `sequential`, a number follows the path. */
export function checkPath(path: string, sequential: boolean = false): string {
  const problem = pathProblem(path, sequential)
  if (problem !== undefined) throw new UsageError(`'${path}' is not the path of a znode: ${problem}`)
  return path
}

/** Returns the name. Throws `UsageError` if no znode can have it. */
export function checkName(name: string): string {
  const problem = name.includes('/') ? 'it must not contain /' : pathProblem(`/${name}`)
  if (problem === undefined) return name
  throw new UsageError(`'${name}' cannot be a name here: ${problem}`)
}

/** Returns the path. Throws `UsageError` if the znode is reserved, such as `/` or `/zookeeper/config`. */
export function checkOwnPath(path: string): string {
  checkPath(path)
  if (path !== '/' && !/^\/zookeeper(?:\/|$)/.test(path)) return path
  throw new UsageError(`'${path}' belongs to ZooKeeper: name a znode of your own, such as /deploy`)
}
