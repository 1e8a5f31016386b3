import { ClosedError, TimeoutError, uuid } from '@conclave/core'
import type { BackupOptions } from '../../operations/backup/back-up.ts'
import type { BackupInfo } from '../../operations/backup/backup-records.ts'
import { checkBackup } from '../../operations/backup/check-backup.ts'
import type { RestoreInfo, RestoreOptions } from '../../operations/backup/restore.ts'
import type { CallRequest } from '../../calls/caller.ts'
import { limitCall } from '../../calls/limit-call.ts'
import { BaseCluster, submittedJobOf, type ConnectionWorkers } from '../../connect/base-cluster.ts'
import type { Cluster, SubmitOptions } from '../../connect/cluster.ts'
import type { StoreControl } from '../../connect/store-control.ts'
import { warnOfUnused } from '../../connect/unused-options.ts'
import type { ClusterRestartOptions } from '../../fleet/control/restart-fleet.ts'
import type { Job } from '../../jobs/job.ts'
import type { LeaderInfo } from '../../base/members/observe-leader.ts'
import type { ClusterObserver } from '../../operations/observe/cluster-observer.ts'
import type { ClusterStatus } from '../../operations/observe/status.ts'
import type { QueueSource } from '../../queues/client/leader-connection.ts'
import { QueueConnection } from '../../queues/client/queue-connection.ts'
import type { ScheduleDefinition, Schedules } from '../../schedules/schedules.ts'
import { ClusterNetwork } from '../../base/secret/cluster-network.ts'
import { encodeInput } from '../../base/tasks/job-input.ts'
import type { FleetTarget } from '../../fleet/records/fleet-records.ts'
import { fileChunks } from '../protocol/file-chunks.ts'
import type { Procedures } from '../protocol/procedures.ts'
import type { HubConnection } from './hub-connection.ts'
import { callThroughHub } from './hub-calls.ts'
import { HubJob, untilTidiedUp } from './hub-job.ts'
import { HubObserver } from './hub-observer.ts'
import { restartThroughHub } from './hub-restart.ts'
import { ONCE, RESUMED, type HubRequests } from './hub-requests.ts'
import { HubRoute } from './hub-route.ts'
import { HubSchedules } from './hub-schedules.ts'
import { sentInputs } from './job-inputs.ts'
import {
  checkNodeName,
  limitsOfTarget,
  programToScale,
  type ScaleOptions,
} from '../../fleet/control/fleet-control.ts'
import { commandOptions } from '../../base/tasks/command-options.ts'

interface Abortable {
  readonly signal?: AbortSignal | undefined
}

/** A cluster that is used through its hub. It checks arguments first, because a wrong value may not be serializable. */
export class HubCluster<Tasks> extends BaseCluster<Tasks> implements Cluster<Tasks> {
  readonly schedules: Schedules
  readonly store: StoreControl
  readonly #hub: HubConnection
  readonly #requests: HubRequests
  readonly #source: QueueSource
  readonly #disconnect: () => Promise<void>

  constructor(hub: HubConnection, workers: ConnectionWorkers, disconnect: () => Promise<void>) {
    const { layout, platform, logger } = hub.options
    const parts = { zk: hub.zk, layout, platform, logger }
    const source = { ...parts, network: new ClusterNetwork(parts) }
    const queues = new QueueConnection(source, new HubRoute(hub))
    super(queues, workers)
    this.schedules = new HubSchedules(hub)
    this.store = hubStore(hub.requests)
    this.#hub = hub
    this.#requests = hub.requests
    this.#source = source
    this.#disconnect = disconnect
    hub.seat.events.on('refused', error => void queues.close(error))
  }

  protected async submitJob<Output>(
    task: string,
    inputs: Iterable<unknown> | AsyncIterable<unknown>,
    { signal, ...options }: SubmitOptions,
  ): Promise<Job<Output>> {
    // The id lets the submission begin again after an outage.
    const { jobId = uuid(this.#source.platform.random) } = options
    try {
      using sent = sentInputs(inputs, (input, index) => encodeInput(input, index, options.encoding), signal)
      const job = await this.#requests.ask('job.submit', [task, { ...options, jobId }], { ...sent, signal })
      return new HubJob(this.#hub, job, true)
    } catch (error) {
      if (options.jobId === undefined && signal?.aborted === true)
        new HubJob(this.#hub, { jobId, taskCount: 0 }, true).remove().catch(() => {})
      await untilTidiedUp(this.#hub, jobId)
      throw error
    }
  }

  protected async callNode(request: CallRequest): Promise<unknown> {
    const isSent = request.signal?.aborted !== true
    try {
      return await limitCall(
        this.#source.platform.clock,
        request,
        ending => callThroughHub(this.#requests, request, ending),
        () => isSent,
      )
    } catch (error) {
      const { trouble } = this.#hub.seat
      if (error instanceof TimeoutError && trouble !== undefined) error.message += `; ${trouble}`
      throw error
    }
  }

  protected setSchedule(name: string, definition: ScheduleDefinition): Promise<void> {
    return this.schedules.set(name, definition)
  }

  protected async findJob<Output>(id: string): Promise<Job<Output>> {
    return new HubJob(this.#hub, submittedJobOf(id, await this.#requests.ask('job.record', [id])), false)
  }

  status(): Promise<ClusterStatus> {
    return this.#requests.ask('status', [])
  }

  async scale(target: number | FleetTarget | null, options?: ScaleOptions): Promise<void> {
    const name = programToScale(options)
    if (name !== undefined) return this.#requests.ask('program.scale', [name, limitsOfTarget(target)])
    return this.#requests.ask('scale', [limitsOfTarget(target)])
  }

  async drain(name: string, given: Abortable = {}): Promise<void> {
    const { signal, ...options } = commandOptions('drain', given)
    checkNodeName('drain', name)
    return this.#requests.ask('drain', [name, options], { signal })
  }

  undrain(name: string): Promise<void> {
    return this.#requests.ask('undrain', [String(name)])
  }

  async declareDead(nodeId: string): Promise<void> {
    checkNodeName('declareDead', nodeId)
    return this.#requests.ask('declareDead', [nodeId], RESUMED)
  }

  restart(options: ClusterRestartOptions = {}): Promise<void> {
    return restartThroughHub({ zk: this.zk, layout: this.#source.layout, requests: this.#requests }, options)
  }

  async rotateSecret(given: Abortable = {}): Promise<void> {
    const { signal, ...options } = commandOptions('rotateSecret', given)
    return this.#requests.ask('rotateSecret', [options], { signal })
  }

  async backup(file: string, given: BackupOptions = {}): Promise<BackupInfo> {
    const { signal, ...options } = commandOptions('backup', given)
    warnOfUnused(options, this.#hub.options)
    const { receiveBackup } = await import('../../operations/backup/back-up.ts')
    return receiveBackup(this.#source.platform, file, signal, onItem =>
      this.#requests.ask('backup', [options], { ...ONCE, signal, onItem }),
    )
  }

  async restore(file: string, given: RestoreOptions = {}): Promise<RestoreInfo> {
    const { signal, ...options } = commandOptions('restore', given)
    warnOfUnused(options, this.#hub.options)
    await checkBackup(file, { signal })
    return this.#requests.ask('restore', [options], {
      ...ONCE,
      signal,
      input: () => fileChunks(this.#source.platform.disk, file),
    })
  }

  async *observeLeader(signal?: AbortSignal): AsyncGenerator<LeaderInfo | null, void, undefined> {
    let last: LeaderInfo | null | undefined
    try {
      for await (const item of this.#requests.read('observeLeader', [], { signal, isPatient: true })) {
        const leader = item as LeaderInfo | null
        if (last === undefined || last?.fencingToken !== leader?.fencingToken) yield (last = leader)
      }
    } catch (error) {
      if (signal?.aborted !== true && !(error instanceof ClosedError)) throw error
    }
  }

  async observe(): Promise<ClusterObserver> {
    const observer = new HubObserver(
      { ...this.#source, cluster: this.#source.layout.cluster },
      this.#requests,
    )
    await observer.start()
    return observer
  }

  protected async disconnect(queuesClosed: Promise<void>): Promise<void> {
    await queuesClosed
    await this.#disconnect()
  }
}

function hubStore(requests: HubRequests): StoreControl {
  const change = async <Result>(
    command: Parameters<Procedures['store.change']>[0],
    given: Abortable = {},
    url?: string,
  ): Promise<Result> => {
    const { signal, ...options } = commandOptions(`store.${command}`, given)
    return (await requests.ask('store.change', [command, options, url], { signal })) as Result
  }
  return {
    async get(given = {}) {
      const { signal, ...options } = commandOptions('store.get', given)
      return requests.ask('store.get', [options], { signal })
    },
    set: (url, options) => change('set', options, url),
    off: options => change('off', options),
    hold: options => change('hold', options),
    keep: options => change('keep', options),
  }
}
