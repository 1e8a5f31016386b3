import {
  checkedListOptions,
  checkSchedule,
  checkScheduleName,
  Schedules,
  type ListSchedulesOptions,
  type ScheduleDefinition,
  type ScheduleInfo,
  type ScheduleRun,
} from '../../schedules/schedules.ts'
import { encodeInput } from '../../base/tasks/job-input.ts'
import { decodeValue } from '../../base/tasks/value-encoding.ts'
import type { HubConnection } from './hub-connection.ts'
import { RESUMED, type HubRequests } from './hub-requests.ts'

/** The hub stores the schedules, and reads their cron expressions. */
export class HubSchedules extends Schedules {
  readonly #requests: HubRequests

  constructor({ zk, options, requests }: HubConnection) {
    super(zk, options.layout, undefined)
    this.#requests = requests
  }

  override async set(name: string, definition: ScheduleDefinition): Promise<void> {
    checkSchedule(name, definition)
    const input = decodeValue(encodeInput(definition.input ?? null, 0, definition.encoding))
    const { timeZone } = new Intl.DateTimeFormat().resolvedOptions()
    await this.#requests.ask('schedules.set', [name, { ...definition, input }, timeZone])
  }

  override async list(options: ListSchedulesOptions = {}): Promise<readonly ScheduleInfo[]> {
    return this.#requests.ask('schedules.list', [checkedListOptions(options)])
  }

  override async runNow(name: string): Promise<ScheduleRun> {
    checkScheduleName(name)
    return (await this.#requests.ask('schedules.change', ['runNow', name], RESUMED)) as ScheduleRun
  }

  override async pause(name: string): Promise<void> {
    checkScheduleName(name)
    await this.#requests.ask('schedules.change', ['pause', name])
  }

  override async resume(name: string): Promise<void> {
    checkScheduleName(name)
    await this.#requests.ask('schedules.change', ['resume', name])
  }

  override async remove(name: string): Promise<void> {
    checkScheduleName(name)
    await this.#requests.ask('schedules.change', ['remove', name], RESUMED)
  }
}
