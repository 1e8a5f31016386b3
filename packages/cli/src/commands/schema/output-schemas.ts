import type { z } from 'zod'
import { backupSchemas } from './backups.ts'
import * as cluster from './cluster.ts'
import { queueSchemas } from './queues.ts'
import * as servers from './servers.ts'
import * as topics from './topics.ts'
import { Store } from './store.ts'
import { operationSchemas } from './zk.ts'

/** What each command prints with `--json`. If a command prints several lines, the schema describes each of them. */
export const outputSchemas: Readonly<Record<string, z.ZodType>> = {
  'jobs list': cluster.Jobs,
  'jobs show': cluster.Job,
  'jobs results': cluster.Outcome,
  'jobs logs': cluster.TaskEvent,
  'queues logs': cluster.TaskEvent,
  'jobs pause': cluster.JobChange,
  'jobs resume': cluster.JobChange,
  'jobs retry': cluster.JobChange,
  'jobs cancel': cluster.JobChange,
  'jobs remove': cluster.JobChange,
  ...queueSchemas,
  'schedules list': cluster.Schedules,
  'store show': Store,
  ...backupSchemas,
  status: cluster.Status,
  repair: cluster.DamagedRecords,
  nodes: cluster.Nodes,
  top: cluster.Reports,
  'top programs': cluster.Programs,
  locks: cluster.LocksInUse,
  'locks acquire': cluster.LockGrant,
  'locks extend': cluster.LockGrant,
  'locks release': cluster.LockRelease,
  'locks release-all': cluster.LockRelease,
  'locks unblock': cluster.LockRelease,
  'services list': cluster.ServiceInstance,
  'services watch': cluster.InstanceChange,
  'services serve': cluster.RegistryEndpoints,
  'config list': cluster.ConfigNames,
  'config get': cluster.CurrentConfig,
  'config set': cluster.ConfigValue,
  'config history': cluster.ConfigValue,
  'config rollback': cluster.ConfigValue,
  'config watch': cluster.ConfigValue,
  'topics list': topics.Topics,
  'topics follow': topics.TopicEvent,
  doctor: servers.Examination,
  'server status': servers.ServerStatus,
  'ensemble status': servers.EnsembleStatus,
  log: servers.Transaction,
  snapshot: servers.SnapshotLine,
  ...Object.fromEntries(Object.entries(operationSchemas).map(([name, schema]) => [`zk ${name}`, schema])),
}
