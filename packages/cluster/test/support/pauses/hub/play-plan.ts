import { setMaxListeners } from 'node:events'
import { deferred, messageOf } from '@conclave/core'
import { ignoring } from '../../../../src/base/znodes/ignoring.ts'
import { batched } from '../../../../src/node/handlers/batched.ts'
import type { Application } from './application.ts'
import { checkWaits, type Outage, type Stop } from './bounds.ts'
import { cause, isHub } from './faults.ts'
import { HUB_STORIES, WORKERS, type HubStory, type LaneScript } from './hub-stories.ts'
import { withHub, type HubWorld } from './hub-world.ts'
import { Journal, type Run, type Violation } from './journal.ts'
import type { Plan, Step } from './plans.ts'

/** A fault whose request does not come within this time after the end of the previous fault is left out. */
const REQUESTS_MS = 5_000
/** The long tasks run for this time after the last fault, which is longer than a lease. */
const CALM_MS = 20_000
/** Longer than two graces. */
const END_MS = 450_000
/** The leader has noticed a silent worker after this time. */
const NOTICED_MS = 4_000
/** A worker returns within its lease from faults that together last at most this long. */
const BRIEF_MS = 10_000

export interface Request {
  readonly process: string
  readonly number: number
  readonly request: string
}

export interface Played {
  readonly violations: readonly Violation[]
  readonly runs: readonly Run[]
  /** The requests since the last fault began. A further step can name each of them. */
  readonly requests: readonly Request[]
}

/** Runs a story with the faults of a plan, and checks what its handlers have logged. */
export function playPlan(plan: Plan): Promise<Played> {
  return withHub(world => new Performance(world, plan).run(), plan)
}

class Performance {
  readonly #world: HubWorld
  readonly #plan: Plan
  readonly #story: HubStory
  readonly #journal: Journal
  readonly #calm = deferred<void>()
  readonly #outages: Outage[] = []
  readonly #stops: Stop[] = []
  readonly #addedAtMs = new Map<string, number>()
  readonly #deadlinesMs = new Map<string, number>()
  readonly #open = new Set<string>()
  /** Each resolves when its fault is over. */
  readonly #faults: Promise<void>[] = []

  constructor(world: HubWorld, plan: Plan) {
    this.#world = world
    this.#plan = plan
    this.#story = HUB_STORIES[plan.story]!
    this.#journal = new Journal(world)
    world.events.on('stop', host => {
      const stop = { fromMs: world.clock.nowMs(), toMs: Infinity }
      this.#stops.push(stop)
      void world.deathOf(host).then(() => (stop.toMs = world.clock.nowMs()))
    })
  }

  async run(): Promise<Played> {
    const [world, journal, plan] = [this.#world, this.#journal, this.#plan]
    const producer = await this.#prepare()
    world.answerMs = plan.answerMs
    const causing = this.#causeFaults()
    const lanes = Object.entries(this.#story.lanes).map(lane => this.#produce(producer, ...lane))
    const requests = await causing
    await world.sleep(CALM_MS - REQUESTS_MS)
    this.#calm.resolve()
    await Promise.race([Promise.all(lanes), world.sleep(END_MS)])
    if (this.#open.size > 0) journal.report('end', `${[...this.#open].join(', ')} never end`)
    for (const { process, error } of world.logged('the hub ends'))
      journal.report('failure', `${String(process)} ends: ${messageOf(error)}`)
    for (const run of journal.runs)
      if (run.startMs > this.#deadlinesMs.get(run.task.name)!)
        journal.report('late', run, 'starts after its deadline')
    const { slotWaitMs = 0 } = this.#story
    checkWaits(journal, {
      plan,
      slotWaitMs,
      outages: this.#outages,
      stops: this.#stops,
      addedAtMs: this.#addedAtMs,
    })
    return { violations: [...journal.violations], runs: journal.runs, requests }
  }

  async #prepare(): Promise<Application> {
    const [world, journal, { lanes, slots, batches, latenciesMs }] = [this.#world, this.#journal, this.#story]
    const producer = await world.connect('producer')
    const queues = new Set(Object.entries(lanes).map(lane => queueOf(...lane)))
    for (const [name, { concurrency = Infinity, isPerKey, leaseMs }] of Object.entries(lanes)) {
      const settings = {
        ...(concurrency < Infinity && { [isPerKey ? 'keyConcurrency' : 'concurrency']: concurrency }),
        ...(leaseMs && { leaseMs }),
      }
      if (Object.keys(settings).length > 0) await producer.queue(name).configure(settings)
    }
    for (const [at, name] of WORKERS.entries()) {
      const application = await world.connect(name)
      application.host.latencyMs = latenciesMs?.[at] ?? 1
      const handler = journal.handlerOn(application.host)
      const runAll = (names: string[], { tasks, signal }) => {
        setMaxListeners(0, signal)
        return Promise.all(names.map((each, index) => handler(each, { ...tasks[index], signal })))
      }
      for (const queue of queues) {
        const worker = await application
          .queue(queue)
          .work(batches ? batched(runAll, batches) : handler, { concurrency: slots })
        worker.on('error', error => {
          if (application.host.state !== 'dead')
            journal.report('failure', `${name} ends: ${messageOf(error)}`)
        })
      }
    }
    await world.sleep(1_000)
    return producer
  }

  /** Resolves when all tasks of the lane have ended. */
  async #produce(producer: Application, laneName: string, script: LaneScript): Promise<void> {
    const { concurrency, options, ignoresSignal, cancelAfterMs, isPerKey, leaseMs } = script
    const { failsOnce, delayStepMs, addAfterMs } = script
    if (addAfterMs !== undefined) await this.#world.sleep(addAfterMs)
    const calledAtMs = this.#world.clock.nowMs()
    const [world, journal] = [this.#world, this.#journal]
    const lane = { name: laneName, limit: concurrency ?? 1, isOrdered: concurrency === undefined, leaseMs }
    const isAtMostOnce = options?.attempts === 1 && options.maxLosses === undefined
    const queue = producer.queue(queueOf(laneName, script))
    const produce = async (length: number | 'long', place: number): Promise<void> => {
      const name = `${laneName}-${place}`
      const [gate, runMs] = length === 'long' ? [this.#calm.promise, 100] : [undefined, length]
      const isCancelled = place === 0 && cancelAfterMs !== undefined
      journal.tasks.set(name, { name, lane, place, isAtMostOnce, gate, runMs, ignoresSignal, failsOnce })
      this.#open.add(name)
      try {
        const task = await queue.add('run', name, {
          ...options,
          ...(delayStepMs && { delayMs: (script.tasks.length - place) * delayStepMs }),
          ...(lane.isOrdered && { orderKey: laneName }),
          ...(isPerKey && { key: laneName }),
        })
        this.#addedAtMs.set(name, world.clock.nowMs())
        if (isCancelled)
          await world
            .sleep(cancelAfterMs)
            .then(() => producer.host.run(() => task.cancel().catch(ignoring('ANSWER_LOST'))))
        await producer.host.run(() => task.result())
        if (!journal.runsOf(name).some(({ end }) => end === 'ended' || ignoresSignal))
          journal.report('end', `${name} succeeds, although no run has ended`)
      } catch (error) {
        if (!(error.name === 'TaskCancelledError' && isCancelled))
          this.#checkFailure(name, script, error, calledAtMs)
      }
      const deadlineMs = this.#addedAtMs.get(name)! + (options?.expiresInMs ?? Infinity)
      // A new leader reads the servers' time from an answer, so its clock lags by that answer's delay.
      this.#deadlinesMs.set(name, deadlineMs + this.#plan.answerMs)
      this.#open.delete(name)
    }
    await Promise.all(script.tasks.map(produce))
  }

  #checkFailure(name: string, { options, failsOnce }: LaneScript, error, calledAtMs: number): void {
    const [journal, outages] = [this.#journal, this.#outages]
    const runs = journal.runsOf(name)
    const canExpire = options?.expiresInMs !== undefined
    const lengthsMs = outages.map(({ target, kind, forMs }) =>
      isHub(target) || !['kill', 'vanish'].includes(kind) ? forMs : Infinity,
    )
    const isBrief = lengthsMs.reduce((sum, ms) => sum + ms, 0) <= BRIEF_MS
    const mayBeLost = journal.tasks.get(name)!.isAtMostOnce || ((canExpire || failsOnce) && !isBrief)
    if (canExpire && error.error?.code === 'TASK_EXPIRED') {
      // The run may still succeed after the caller has heard of the expiry.
      const run = runs.find(({ end }) => end === undefined || end === 'ended')
      // Only a new leader can be unaware that a lost worker had the task.
      const isKnown = isBrief || !outages.some(({ target }) => isHub(target))
      if (run !== undefined && isKnown) journal.report('expiry', run, 'is reported as expired')
    } else if (!mayBeLost || error.error?.name !== 'WorkerLostError')
      journal.report('end', `${name} fails: ${messageOf(error)}`)
    else if (
      runs.length === 0 &&
      outages.every(({ target, fromMs }) => !isHub(target) && fromMs + NOTICED_MS < calledAtMs)
    )
      journal.report('silent', `${name} went to a worker that was already absent`)
  }

  /** Resolves a while after the last fault has ended. */
  #causeFaults(): Promise<Request[]> {
    const world = this.#world
    const done = deferred<Request[]>()
    const steps = [...this.#plan.steps]
    let [requests, counts] = [[] as Request[], new Map<string, number>()]
    const awaitNext = (): void => {
      const [step] = steps
      if (step !== undefined && 'afterMs' in step.trigger)
        return void world.sleep(step.trigger.afterMs).then(fire)
      void Promise.all(this.#faults)
        .then(() => world.sleep(REQUESTS_MS))
        .then(() => {
          if (steps[0] !== step) return
          world.onRequest = () => (_request, send) => send()
          done.resolve(requests)
        }, done.reject)
    }
    const fire = (): void => {
      ;[requests, counts] = [[], new Map()]
      this.#cause(steps.shift()!)
      awaitNext()
    }
    world.onRequest = process => (request, send) => {
      const [number, trigger] = [counts.get(process) ?? 0, steps[0]?.trigger]
      counts.set(process, number + 1)
      if (process !== 'producer') requests.push({ process, number, request })
      if (
        trigger === undefined ||
        'afterMs' in trigger ||
        trigger.process !== process ||
        trigger.number !== number
      )
        return send()
      if (trigger.side === 'before') fire()
      const answer = send()
      if (trigger.side === 'after') fire()
      return answer
    }
    awaitNext()
    return done.promise
  }

  #cause({ fault }: Step): void {
    const { clock } = this.#world
    const outage = { ...fault, fromMs: clock.nowMs(), toMs: Infinity }
    this.#outages.push(outage)
    this.#faults.push(cause(this.#world, fault).then(() => void (outage.toMs = clock.nowMs())))
  }
}

function queueOf(laneName: string, { concurrency, queue }: LaneScript): string {
  return queue ?? (concurrency === undefined ? 'q' : laneName)
}
