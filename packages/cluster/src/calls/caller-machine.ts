import { assert, Backoff, shuffle, YoungMap, type Machine, type Random } from '@conclave/core'
import { ambiguityOf, isTaskNamed } from '../base/tasks/task.ts'
import type { CallablePool } from '../base/members/cluster-nodes.ts'
import type { CallerEffect, CallerEvent, PendingCall } from './caller-events.ts'
import { KnownTasks, namesOn } from './known-tasks.ts'

/** The maximum number of nodes that a caller connects to per task. More links would barely improve load balancing. */
export const MAX_LINKS = 8

/**
 * How long a call waits for a node that can run it. Even on a busy machine, an agent replaces a dead node sooner. If no node has ever had the task, the
 * call fails at once.
 */
export const NODE_WAIT_MS = 60_000

/**
 * How long a node keeps its calls after it has left the registry, or after its link has broken. A worker that becomes the leader
 * is missing only for a moment.
 */
export const UNLISTED_MS = 2_000

/** How long a node without a port keeps its calls while the leader is replaced, and how long an adopted call waits for its node. */
export const RETURN_MS = 5_000

/** How long a pool gets no call after it has returned one. The registry may never show a short pause. */
const REST_MS = 250

const RECONNECT_BACKOFF = { baseMs: 50, maxMs: 2_000 }

interface KnownNode {
  readonly nodeId: string
  tasks: readonly string[] | undefined
  pool: CallablePool | undefined
  isLeader: boolean
  isFailing: boolean
  relay: string | undefined
  link: 'none' | 'connecting' | 'open'
  /** The node's name for its last link. A node that names no link aborts the calls of a broken link. */
  linkId: string | undefined
  /** Until this time, the node keeps its calls although it cannot be reached. */
  resumeUntilMs: number
  /** The calls that the node is running. */
  readonly calls: Set<string>
  readonly backoff: Backoff
  /** Before this time, the machine does not connect again, and sends no call to a pool. */
  retryAtMs: number
  /** When the calls of a node that is not in the registry are repeated elsewhere. */
  goneAtMs: number
  isLeaving: boolean
}

interface CallState extends PendingCall {
  node: KnownNode | undefined
  /** The links on which the present attempt was sent. */
  links: readonly string[]
  /** The number of nodes that have started the call. */
  usedAttempts: number
  /** These nodes have too many calls. */
  readonly full: KnownNode[]
  giveUpAtMs: number
  /** The cluster had no node when the call began. */
  readonly isEarly: boolean
}

/** What the name of a task means. */
interface Meaning {
  readonly nodes: readonly KnownNode[]
  readonly ambiguity: string | undefined
  /** Whether handlers have the task, and must leave it to a task module. */
  readonly awaitsModule: boolean
}

/** Routes each call to the less busy of two random nodes. When a node dies, its calls fail over to other nodes. */
export class CallerMachine implements Machine<CallerEvent, CallerEffect> {
  readonly #random: Random
  readonly #nodes = new Map<string, KnownNode>()
  readonly #calls = new YoungMap<string, CallState>()
  /** The unassigned calls, oldest first. */
  readonly #waiting = new Set<CallState>()
  /** The adopted calls that wait for a link to their node, oldest first. */
  readonly #adopting = new Set<CallState>()
  /** By the name that callers use. */
  readonly #byTask = new Map<string, Meaning>()
  readonly #tasks = new KnownTasks()
  #claimed: readonly string[] = []
  #nowMs = 0
  #effects: CallerEffect[] = []

  constructor(random: Random) {
    this.#random = random
  }

  get wakeAtMs(): number | undefined {
    let atMs = Infinity
    for (const { goneAtMs, retryAtMs, link, calls } of this.#nodes.values()) {
      atMs = Math.min(atMs, goneAtMs)
      if (link === 'none' && calls.size > 0) atMs = Math.min(atMs, retryAtMs)
      if (this.#waiting.size + this.#adopting.size > 0 && retryAtMs > this.#nowMs)
        atMs = Math.min(atMs, retryAtMs)
    }
    for (const calls of [this.#waiting, this.#adopting])
      atMs = Math.min(atMs, calls.values().next().value?.giveUpAtMs ?? Infinity)
    return atMs === Infinity ? undefined : atMs
  }

  /** The full names of all known tasks. */
  get tasks(): readonly string[] {
    return this.#tasks.fullNames
  }

  knows(task: string): boolean {
    return this.#tasks.has(task)
  }

  isClaimed(task: string): boolean {
    return this.#claimed.some(full => isTaskNamed(full, task))
  }

  step(event: CallerEvent & { readonly nowMs: number }): readonly CallerEffect[] {
    this.#effects = []
    const { nowMs } = event
    this.#nowMs = nowMs
    switch (event.type) {
      case 'nodes':
        this.#list(event, nowMs)
        this.#placeWaiting(nowMs)
        break
      case 'claims':
        this.#claimed = event.tasks
        this.#byTask.clear()
        this.#placeWaiting(nowMs)
        break
      case 'poolsRead':
        for (const pool of event.pools) this.#tasks.addHandlers(pool)
        break
      case 'linked':
        this.#onLinked(event, nowMs)
        this.#placeWaiting(nowMs)
        break
      case 'unlinked':
        this.#onUnlinked(event, nowMs)
        this.#placeWaiting(nowMs)
        break
      case 'lost':
        this.#repeat(event.callId, nowMs)
        this.#placeWaiting(nowMs)
        break
      case 'called': {
        const { callId, task, attempts, adoptsFrom } = event.call
        const giveUpAtMs = nowMs + (adoptsFrom === undefined ? NODE_WAIT_MS : RETURN_MS)
        const isEarly = this.#nodes.size === 0
        // A spread would give each call a hidden class of its own.
        this.#add(
          {
            callId,
            task,
            attempts,
            adoptsFrom,
            node: undefined,
            links: [],
            usedAttempts: 0,
            full: [],
            isEarly,
            giveUpAtMs,
          },
          nowMs,
        )
        break
      }
      case 'answered':
        this.#end(event.callId)
        break
      case 'refused':
        this.#onRefused(event.callId, event.reason, nowMs)
        break
      case 'cancelled': {
        const node = this.#calls.get(event.callId)?.node
        if (node?.link === 'open') {
          this.#effects.push({ type: 'cancel', nodeId: node.nodeId, callId: event.callId })
        }
        this.#end(event.callId)
        break
      }
      case 'woke':
        this.#onWoke(nowMs)
        this.#placeWaiting(nowMs)
    }
    return this.#effects
  }

  #add(call: CallState, nowMs: number): void {
    this.#end(call.callId)
    this.#calls.set(call.callId, call)
    this.#place(call, nowMs)
  }

  #end(callId: string): void {
    const call = this.#calls.get(callId)
    if (call === undefined) return
    this.#calls.delete(callId)
    this.#waiting.delete(call)
    this.#adopting.delete(call)
    if (call.node !== undefined) this.#takeFrom(call.node, call)
  }

  #takeFrom(node: KnownNode, call: CallState): void {
    call.node = undefined
    node.calls.delete(call.callId)
    if (node.calls.size === 0 && node.goneAtMs !== Infinity) this.#forget(node)
  }

  #list({ nodes, hasLeader }: CallerEvent & { readonly type: 'nodes' }, nowMs: number): void {
    this.#byTask.clear()
    const listed = new Map(nodes.map(node => [node.nodeId, node]))
    for (const node of this.#nodes.values()) {
      if (listed.has(node.nodeId) || node.goneAtMs !== Infinity) continue
      if (node.calls.size === 0) this.#forget(node)
      else node.goneAtMs = nowMs + (node.relay !== undefined && hasLeader === false ? RETURN_MS : UNLISTED_MS)
    }
    for (const { nodeId, tasks, pool, isLeader, relay, isFailing = false } of nodes) {
      this.#tasks.add(tasks)
      if (pool !== undefined) this.#tasks.addHandlers(pool)
      const known = this.#nodes.get(nodeId)
      if (known === undefined) {
        this.#nodes.set(nodeId, {
          nodeId,
          tasks,
          pool,
          isLeader,
          isFailing,
          relay,
          link: 'none',
          linkId: undefined,
          resumeUntilMs: 0,
          calls: new Set(),
          backoff: new Backoff(this.#random, RECONNECT_BACKOFF),
          retryAtMs: 0,
          goneAtMs: Infinity,
          isLeaving: false,
        })
        continue
      }
      known.tasks = tasks ?? known.tasks
      known.pool = pool
      known.isLeader = isLeader
      known.isFailing = isFailing
      known.goneAtMs = Infinity
      if (relay !== known.relay) this.#follow(known, relay, nowMs)
    }
  }

  /**
   * Moves to the present leader's relay. The link through the earlier leader may be silent, and the node
   * keeps its calls for only a few seconds.
   */
  #follow(node: KnownNode, relay: string | undefined, nowMs: number): void {
    node.relay = relay
    node.resumeUntilMs = nowMs + RETURN_MS
    if (node.link === 'none' || (node.link === 'open' && node.linkId === undefined)) return
    this.#effects.push({ type: 'disconnect', nodeId: node.nodeId })
    this.#connect(node)
  }

  #forget(node: KnownNode): void {
    this.#byTask.clear()
    this.#nodes.delete(node.nodeId)
    if (node.link !== 'none') this.#effects.push({ type: 'disconnect', nodeId: node.nodeId })
  }

  #onLinked({ nodeId, tasks, linkId }: CallerEvent & { readonly type: 'linked' }, nowMs: number): void {
    const node = this.#nodes.get(nodeId)
    if (node === undefined) return
    this.#byTask.clear()
    this.#tasks.add(tasks)
    node.link = 'open'
    node.tasks = tasks
    node.isLeaving = false
    node.linkId = linkId
    node.backoff.reset()
    if (linkId === undefined) this.#repeatCallsOf(node, nowMs)
    else for (const callId of node.calls) this.#send(this.#calls.get(callId)!, node)
  }

  /** Keeps the node's calls while the machine links to it again, because a broken link proves no death. */
  #onUnlinked(event: CallerEvent & { readonly type: 'unlinked' }, nowMs: number): void {
    const node = this.#nodes.get(event.nodeId)
    if (node === undefined) return
    const wasOpen = node.link === 'open'
    this.#byTask.clear()
    node.link = 'none'
    node.retryAtMs = nowMs + node.backoff.nextDelayMs()
    if (event.node === 'unreached') node.resumeUntilMs = nowMs + RETURN_MS
    else if (wasOpen || event.node === 'blocked')
      node.resumeUntilMs = Math.max(node.resumeUntilMs, nowMs + UNLISTED_MS)
    const mayLive =
      event.node !== 'dead' &&
      (node.goneAtMs === Infinity || node.relay !== undefined) &&
      nowMs < node.resumeUntilMs
    if (!mayLive || node.linkId === undefined || node.calls.size === 0) this.#repeatCallsOf(node, nowMs)
    else if (wasOpen) this.#connect(node)
    else node.retryAtMs = Math.min(node.retryAtMs, nowMs + REST_MS)
  }

  #repeatCallsOf(node: KnownNode, nowMs: number): void {
    for (const callId of [...node.calls]) this.#repeat(callId, nowMs)
  }

  #repeat(callId: string, nowMs: number): void {
    const call = this.#calls.get(callId)
    if (call?.node === undefined) return
    this.#takeFrom(call.node, call)
    if (call.usedAttempts >= call.attempts) this.#fail(call, 'lost')
    else this.#wait(call, nowMs)
  }

  #onRefused(callId: string, reason: 'full' | 'leaving', nowMs: number): void {
    const call = this.#calls.get(callId)
    const node = call?.node
    if (call === undefined || node === undefined) return
    if (call.adoptsFrom !== undefined) return this.#fail(call, 'lost')
    this.#takeFrom(node, call)
    call.usedAttempts--
    if (reason === 'full') call.full.push(node)
    else if (node.pool === undefined) node.isLeaving = true
    else node.retryAtMs = nowMs + REST_MS
    call.giveUpAtMs = nowMs + NODE_WAIT_MS
    this.#place(call, nowMs)
  }

  #onWoke(nowMs: number): void {
    for (const node of [...this.#nodes.values()]) {
      // Without its last call, the node is forgotten.
      if (nowMs >= node.goneAtMs) this.#repeatCallsOf(node, nowMs)
      else if (node.link === 'none' && node.calls.size > 0 && nowMs >= node.retryAtMs) this.#connect(node)
    }
    for (const call of [...this.#waiting]) {
      if (nowMs < call.giveUpAtMs) break
      this.#fail(call, 'noNode')
    }
  }

  #fail(call: CallState, reason: 'full' | 'noNode' | 'lost'): void {
    this.#end(call.callId)
    this.#effects.push({ type: 'fail', callId: call.callId, reason, attempts: call.usedAttempts })
  }

  #wait(call: CallState, nowMs: number): void {
    call.giveUpAtMs = nowMs + NODE_WAIT_MS
    this.#waiting.add(call)
  }

  #placeWaiting(nowMs: number): void {
    for (const call of [...this.#adopting, ...this.#waiting]) this.#place(call, nowMs)
  }

  /** Sends the call to a node. If no suitable node is linked, connects and queues the call. */
  #place(call: CallState, nowMs: number): void {
    if (call.adoptsFrom !== undefined) return this.#adopt(call, this.#nodes.get(call.adoptsFrom), nowMs)
    const { nodes, ambiguity } = this.#meaningOf(call.task)
    if (ambiguity !== undefined) {
      this.#end(call.callId)
      return void this.#effects.push({ type: 'ambiguous', callId: call.callId, message: ambiguity })
    }
    const staying = nodes.filter(({ isLeaving, pool, retryAtMs }) =>
      pool === undefined ? !isLeaving : !pool.isResting && retryAtMs <= nowMs,
    )
    const healthy = staying.filter(({ isFailing }) => !isFailing)
    // Failing nodes refuse the call, and so the caller learns the reason at once.
    const able = healthy.length > 0 ? healthy : staying
    const reachable = able.filter(({ link, backoff }) => link === 'open' || backoff.attempts === 0)
    const workers = reachable.filter(({ isLeader }) => !isLeader)
    const chosen = workers.length > 0 ? workers : reachable
    this.#connectTo(
      able.filter(({ isLeader }) => !isLeader || workers.length === 0),
      nowMs,
    )
    const free = chosen.filter(node => !call.full.includes(node))
    if (free.length === 0 && chosen.length > 0) return this.#fail(call, 'full')
    const open = free.filter(({ link }) => link === 'open')
    if (open.length === 0) {
      // An application joins first, and then starts its workers one by one.
      const mayCome = (call.isEarly && !this.#tasks.hasModules) || this.#meaningOf(call.task).awaitsModule
      const isUnknown = able.length === 0 && !mayCome && !this.knows(call.task)
      return isUnknown && this.#nodes.size > 0 ? this.#fail(call, 'noNode') : void this.#waiting.add(call)
    }
    this.#assign(call, this.#lessBusyOfTwo(open))
  }

  #adopt(call: CallState, node: KnownNode | undefined, nowMs: number): void {
    if (node?.link === 'open' && node.linkId !== undefined) return this.#assign(call, node)
    call.giveUpAtMs = Math.max(call.giveUpAtMs, node?.resumeUntilMs ?? 0)
    if (node?.link === 'open' || nowMs >= call.giveUpAtMs) return this.#fail(call, 'lost')
    this.#adopting.add(call)
    if (node?.link === 'none' && nowMs >= node.retryAtMs) this.#connect(node)
  }

  #assign(call: CallState, node: KnownNode): void {
    this.#waiting.delete(call)
    this.#adopting.delete(call)
    call.node = node
    call.usedAttempts++
    call.links = []
    node.calls.add(call.callId)
    this.#send(call, node)
  }

  #send(call: CallState, { nodeId, linkId }: KnownNode): void {
    const earlierLinks = linkId === undefined ? undefined : call.links
    this.#effects.push({
      type: 'send',
      nodeId,
      callId: call.callId,
      attempt: call.usedAttempts,
      earlierLinks,
    })
    if (linkId !== undefined) call.links = [...call.links, linkId]
  }

  #meaningOf(task: string): Meaning {
    const known = this.#byTask.get(task)
    if (known !== undefined) return known
    const all = [...this.#nodes.values()].filter(
      node => node.goneAtMs === Infinity && (node.tasks === undefined || namesOn(node, task).length > 0),
    )
    // Task modules come first, as in `ModulePrecedence`. A leader that cannot be asked for its tasks holds no call back.
    const isForModules =
      this.isClaimed(task) ||
      all.some(
        ({ pool, tasks, backoff }) => pool === undefined && (tasks !== undefined || backoff.attempts === 0),
      )
    const nodes = isForModules ? all.filter(({ pool }) => pool === undefined) : all
    const names = nodes.map(node => namesOn(node, task)).filter(({ length }) => length > 0)
    const meaning = {
      nodes,
      ambiguity: ambiguityOf(task, names),
      awaitsModule: nodes.length < all.length && this.isClaimed(task),
    }
    this.#byTask.set(task, meaning)
    return meaning
  }

  #connectTo(nodes: readonly KnownNode[], nowMs: number): void {
    const unlinked = nodes.filter(({ link }) => link === 'none')
    const missing = MAX_LINKS - (nodes.length - unlinked.length)
    if (unlinked.length === 0 || missing <= 0) return
    const due = unlinked.filter(({ retryAtMs }) => retryAtMs <= nowMs)
    for (const node of shuffle(this.#random, due).slice(0, missing)) this.#connect(node)
  }

  #connect(node: KnownNode): void {
    node.link = 'connecting'
    this.#effects.push({ type: 'connect', nodeId: node.nodeId })
  }

  /** Callers do not know each other's calls. With a random choice, they do not all take the same node. */
  #lessBusyOfTwo(nodes: readonly KnownNode[]): KnownNode {
    const first = Math.floor(this.#random.float() * nodes.length)
    const second = (first + 1 + Math.floor(this.#random.float() * (nodes.length - 1))) % nodes.length
    const [a, b] = [nodes[first]!, nodes[second]!]
    return a.calls.size <= b.calls.size ? a : b
  }

  validate(): void {
    for (const call of this.#calls.values()) {
      const isWaiting = this.#waiting.has(call) || this.#adopting.has(call)
      assert((call.node === undefined) === isWaiting, 'a call waits, or one node has it')
      const isKept = call.node === undefined || call.node.link === 'open' || call.node.linkId !== undefined
      assert(isKept, 'without a link, a call is only on a node that keeps it')
      assert(call.usedAttempts <= call.attempts, 'a call begins only as often as it may')
    }
    for (const node of this.#nodes.values()) {
      for (const callId of node.calls) assert(this.#calls.get(callId)?.node === node, 'a node has its calls')
    }
  }

  inspect(): { readonly calls: number; readonly waiting: number; readonly links: number } {
    const links = [...this.#nodes.values()].filter(({ link }) => link === 'open').length
    return { calls: this.#calls.size, waiting: this.#waiting.size, links }
  }
}
