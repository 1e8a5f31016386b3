import { MultiError, type ZooKeeper } from '@conclave/client'
import { childPath } from '@conclave/protocol'
import { encodeInstance, type ServiceInstance } from './service-instance.ts'
import type { InstanceFormat } from './spring-record.ts'

/**
 * Creates persistent znodes for the instances of one service, unless `markerPath` exists. Concurrent calls from several
 * machines are safe. Returns whether this call created the znodes.
 */
export async function importOnce(
  zk: ZooKeeper,
  {
    servicePath,
    markerPath,
    format,
    signal,
  }: {
    readonly servicePath: string
    readonly markerPath: string
    readonly format: InstanceFormat
    readonly signal: AbortSignal
  },
  instances: readonly ServiceInstance[],
): Promise<boolean> {
  if ((await zk.exists(markerPath, { signal })) !== null) return false
  await Promise.all([
    zk.ensurePath(servicePath, { signal }),
    zk.ensurePath(markerPath.slice(0, markerPath.lastIndexOf('/')), { signal }),
  ])
  try {
    await zk.multi(
      [
        { op: 'create', path: markerPath },
        ...instances.map(instance => ({
          op: 'create' as const,
          path: childPath(servicePath, instance.id),
          data: encodeInstance(instance, { serviceType: 'STATIC', format }),
        })),
      ],
      { signal },
    )
    return true
  } catch (error) {
    const isMarkerThere = error instanceof MultiError && error.index === 0 && error.code === 'NODE_EXISTS'
    if (isMarkerThere) return false
    throw error
  }
}
