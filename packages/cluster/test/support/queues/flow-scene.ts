import { sleep } from '@conclave/core'
import { TaskHandle, type QueuedTask } from '../../../src/queues/client/queued-task.ts'
import type { QueuedTaskOptions } from '../../../src/base/tasks/queue-options.ts'
import { parseTaskId } from '../../../src/base/tasks/task-id.ts'
import { QueueWorld } from './queue-world.ts'
import type { TaskCode } from './scripted-flow.ts'
import type { SimulatedProducer } from './simulated-producer.ts'

/** `input` is the name of a flow. A child gets the name of its own flow. */
export type Flow = (context: Parameters<TaskCode>[1]) => Promise<unknown>

const OFTEN = { commits: 4, bytes: 1e6, ageMs: 2_000 }

/** A leader and a worker in virtual time, which run the functions of a test as flows. */
export class FlowScene implements AsyncDisposable {
  readonly world: QueueWorld
  /** The names of the steps that have run, in order. */
  readonly runs: string[] = []
  /** How many more runs of each step fail. */
  readonly failures: Record<string, number> = {}
  /** How long each step takes. Default 10. */
  readonly durations: Record<string, number> = {}
  flows: Record<string, Flow> = {}
  readonly #producer: SimulatedProducer

  private constructor(world: QueueWorld, producer: SimulatedProducer) {
    this.world = world
    this.#producer = producer
  }

  static async start(): Promise<FlowScene> {
    const world = await QueueWorld.start({ foldLimits: OFTEN })
    const scene = new FlowScene(world, await world.addProducer())
    world.addNode(0, { only: 'leads' })
    scene.addWorker()
    await world.advance(1_500)
    return scene
  }

  addWorker(): void {
    const code: TaskCode = async (input, context) => this.flows[JSON.parse(input) as string]!(context)
    this.world.addNode(4, { only: 'works', code })
  }

  /** Returns the function of a step. */
  readonly work = (name: string) => async (): Promise<string> => {
    this.runs.push(name)
    const fails = (this.failures[name] = (this.failures[name] ?? 0) - 1) >= 0
    await this.pause(this.durations[name] ?? 10)
    if (fails) throw new Error(`${name} has failed`)
    return name
  }

  pause(ms: number): Promise<void> {
    return sleep(this.world.simulated.clock, ms)
  }

  add(flow: Flow, options: QueuedTaskOptions = {}): Promise<QueuedTask> {
    this.flows['main'] = flow
    return this.world.passing(this.#producer.queue().add('flow', 'main', options))
  }

  task(id: string): QueuedTask {
    return new TaskHandle(this.#producer.connection, parseTaskId(id)!)
  }

  /** Resolves to the result, or to `dead: ` and the message of the error. */
  outcome(task: QueuedTask): Promise<unknown> {
    return this.world.passing(
      task.result().catch(({ error, code }) => (error ? `dead: ${error.message}` : code)),
    )
  }

  info(task: QueuedTask) {
    return this.world.passing(task.info())
  }

  async retry(task: QueuedTask): Promise<unknown> {
    await this.world.passing(task.retry())
    return this.outcome(task)
  }

  async send(task: QueuedTask, event: string, ...values: unknown[]): Promise<void> {
    await this.world.passing(Promise.all(values.map(value => task.send(event, value))))
  }

  async childOf(task: QueuedTask, name: string): Promise<QueuedTask> {
    return this.task((await this.info(task)).steps.find(each => each.name === name)!.childId!)
  }

  /** Kills the leader. The auditor compares what the next leader loads. */
  async takeOver(): Promise<void> {
    const { world } = this
    const old = world.leader!
    world.kill(old)
    world.addNode(0, { only: 'leads' })
    await world.until(() => world.leader?.leader?.queues === undefined && 'nobody leads')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using world = this.world
    await world.passing(world.auditor.compare())
  }
}
