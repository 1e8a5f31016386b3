import type { ZooKeeper } from '@conclave/client'
import { onFallenTokens, RECIPE_ROOTS, SERVICE_SHARDS_ROOT } from '@conclave/recipes'
import { OwnRecord } from './own-record.ts'
import { serviceOfFolder, type Failure } from './problem-record.ts'

const FALLEN: Failure = { error: { name: 'Error', code: 'TOKENS_FELL' } }

/** Keeps a problem record while this client's fencing tokens are too low. @internal */
export function reportFallenTokens(zk: ZooKeeper): void {
  let record: OwnRecord | undefined
  onFallenTokens(zk, path => {
    record?.publish([])
    record = path === undefined ? undefined : new OwnRecord(zk, serviceOfLease(path), 'tokens')
    record?.publish([FALLEN])
  })
}

/** A lock belongs to no service, so its path stands in for the name. */
function serviceOfLease(path: string): string {
  const [, root, name, ...deeper] = path.split('/')
  if (name === undefined) return path
  if (`/${root}` === SERVICE_SHARDS_ROOT) return serviceOfFolder(name)
  if (`/${root}` !== RECIPE_ROOTS.election) return path
  return deeper.length === 0 ? name : path.slice(RECIPE_ROOTS.election.length)
}
