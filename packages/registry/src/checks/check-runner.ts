import { createHash } from 'node:crypto'
import { limitLogger, messageOf, orAborted, uuid, type Logger, type Timer } from '@conclave/core'
import { withQuorum, type CatalogInstance } from '@conclave/discovery'
import { GroupMembership } from '@conclave/recipes'
import type { ProtocolContext } from '../protocol-context.ts'
import type { AllowedAddresses } from './allowed-addresses.ts'
import { isNetworkProbe, runProbe, type NetworkProbe } from './probes.ts'
import { Streak } from './streak.ts'

/** These bound what one registration can cost, whatever it asks for. */
const MIN_INTERVAL_MS = 1_000
const MAX_TIMEOUT_MS = 60_000
/** Further probes wait for their turn. */
const MAX_RUNNING = 512

interface Check {
  readonly id: string
  readonly probe: NetworkProbe
  readonly streak: Streak
  instance: CatalogInstance
  isStopped: boolean
  timer?: Timer
  running?: AbortController | undefined
}

/**
 * Runs the HTTP, TCP and gRPC checks of the registry. The processes form a group, and rendezvous hashing gives each instance to one
 * member. When a member's session ends, the others take over its instances. A result is written only if it has changed.
 */
export class CheckRunner {
  readonly #context: ProtocolContext
  readonly #allowed: AllowedAddresses
  readonly #logger: Logger
  readonly #id: string
  readonly #group: GroupMembership
  /** By the path of the instance, and by the definition of the check. */
  readonly #checks = new Map<string, Map<string, Check>>()
  readonly #due = new Set<Check>()
  #running = 0
  #off: (() => void) | undefined

  constructor(context: ProtocolContext, allowed: AllowedAddresses) {
    this.#context = context
    this.#allowed = allowed
    this.#logger = limitLogger(context.logger, context.clock)
    this.#id = uuid(context.zk.platform.random)
    this.#group = new GroupMembership(context.zk, `${context.basePath}.checkers`, { id: this.#id })
  }

  async start(signal: AbortSignal | undefined): Promise<void> {
    const { catalog, zk } = this.#context
    await this.#group.start({ signal })
    this.#off = catalog.on('instance', ({ before, after }) => this.#follow((after ?? before)!.path, after, 0))
    for (const { instances } of catalog.current.services) {
      // Spread the checks over their interval.
      for (const instance of instances) this.#follow(instance.path, instance, zk.platform.random.float())
    }
  }

  async close(): Promise<void> {
    this.#off?.()
    for (const path of this.#checks.keys()) this.#follow(path, undefined, 0)
    const leaving = this.#group.close()
    // Without a server, the end of the session ends the membership.
    await withQuorum(this.#context.zk, 'leaving', signal => orAborted(leaving, signal)).catch(() => {})
  }

  /** A new check runs after the fraction `phase` of its interval. */
  #follow(path: string, instance: CatalogInstance | undefined, phase: number): void {
    const earlier = this.#checks.get(path)
    const checks = new Map<string, Check>()
    for (const { id, probe } of instance?.checks ?? []) {
      if (!isNetworkProbe(probe)) continue
      const key = JSON.stringify([instance!.createIndex, id, probe])
      const check = earlier?.get(key) ?? {
        id,
        probe,
        streak: new Streak(probe.thresholds),
        instance: instance!,
        isStopped: false,
      }
      check.instance = instance!
      if (check.timer === undefined) this.#schedule(check, phase)
      checks.set(key, check)
    }
    for (const [key, check] of earlier ?? []) if (!checks.has(key)) this.#stop(check)
    if (checks.size === 0) this.#checks.delete(path)
    else this.#checks.set(path, checks)
  }

  #stop(check: Check): void {
    check.isStopped = true
    check.timer?.cancel()
    check.running?.abort()
    this.#due.delete(check)
  }

  #schedule(check: Check, phase: number = 1): void {
    if (check.isStopped) return
    check.timer = this.#context.clock.setTimer(
      phase * Math.max(MIN_INTERVAL_MS, check.probe.intervalMs),
      () => {
        if (!this.#isMine(check.instance)) {
          check.streak.reset()
          return this.#schedule(check)
        }
        this.#due.add(check)
        this.#runDue()
      },
    )
  }

  #isMine({ path }: CatalogInstance): boolean {
    // A process that is cut off cannot store a result, and probably cannot reach the instance either.
    if (this.#context.catalog.isStale) return false
    const scoreOf = (member: string): string => createHash('sha256').update(`${member}${path}`).digest('hex')
    const own = scoreOf(this.#id)
    return [...this.#group.members.keys()].every(member => scoreOf(member) <= own)
  }

  #runDue(): void {
    for (const check of this.#due) {
      if (this.#running >= MAX_RUNNING) return
      this.#due.delete(check)
      this.#running++
      void this.#run(check).then(() => {
        this.#running--
        this.#schedule(check)
        this.#runDue()
      })
    }
  }

  async #run(check: Check): Promise<void> {
    const { clock, registry } = this.#context
    const running = (check.running = new AbortController())
    const timeoutMs = Math.min(MAX_TIMEOUT_MS, check.probe.timeoutMs)
    const timer = clock.setTimer(timeoutMs, () =>
      running.abort(new Error(`no answer within ${timeoutMs} ms`)),
    )
    const { status: result, output } = await runProbe(check.probe, this.#allowed, running.signal)
    timer.cancel()
    check.running = undefined
    const { id, instance } = check
    const known = instance.checks.find(each => each.id === id)
    if (check.isStopped || known === undefined || !this.#isMine(instance)) return
    const status = check.streak.add(result, known)
    if (status === undefined || (known.status === status && known.output === output)) return
    try {
      await registry.setCheck(instance, id, status, output)
    } catch (error) {
      // The next run tries again.
      this.#logger.log('warn', 'the result of a check was not stored', {
        check: id,
        reason: messageOf(error),
      })
    }
  }
}
