// Three machines with storeless hubs go through power failures, a replacement, an upgrade and a restore.
// @module-tag root
// @module-tag haproxy
// @module-tag apache-zookeeper

import { randomUUID } from 'node:crypto'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import { describe, expect, onTestFailed, test } from 'vitest'
import { EDGE, MACHINES, PATIENCE, ThreeMachines } from '../../bench/machines/three-machines.ts'
import { SteadyLoad } from '../../bench/service/steady-load.ts'
import { QUICK_JAVA } from '../../bench/support/three-hubs.ts'

/** The pause between two requests to each route. The tasks of `hold` run only at the end, so their inputs see every event. */
const PAUSES_MS = { leader: 250, write: 250, add: 2_000, hold: 4_000 }
type Route = keyof typeof PAUSES_MS

class LoadedMachines extends ThreeMachines {
  readonly #loads = new Map<Route, SteadyLoad>()

  constructor() {
    super(1, QUICK_JAVA)
    onTestFailed(() => void process.stderr.write(this.logs))
  }

  override async start(): Promise<void> {
    await super.start()
    this.startWorker()
    for (const [route, pauseMs] of Object.entries(PAUSES_MS)) {
      const send = () => this.post(`/${route}/id-${randomUUID()}`)
      this.#loads.set(route as Route, new SteadyLoad(send, { callers: 1, pauseMs }))
    }
    await this.untilServing()
  }

  /** The IDs that a route has acknowledged. */
  acknowledged(route: Route): string[] {
    return this.#loads.get(route)!.calls.flatMap(({ isOk, text }) => (isOk ? text.split(' ')[0]! : []))
  }

  /** Waits until each route has answered new requests in a row, and a new task has its result. */
  async untilServing(): Promise<void> {
    const sinceMs = performance.now()
    for (const [route, { calls }] of this.#loads) {
      const count = Math.ceil(4_000 / PAUSES_MS[route])
      const isServing = () => {
        const latest = calls.filter(({ sentAtMs }) => sentAtMs > sinceMs).slice(-count)
        const failed = latest.find(({ isOk }) => !isOk)
        if (failed !== undefined) throw new Error(failed.text)
        return latest.length === count
      }
      await eventually(isServing, { ...PATIENCE, what: `serving /${route}` })
    }
    expect(await this.ask(`/check/${this.acknowledged('add').at(-1)}`)).toBe('true')
  }

  /** Returns the errors of all requests from the start of the event until everything is back. */
  async failuresDuring(event: () => unknown): Promise<string[]> {
    const sinceMs = performance.now()
    await event()
    await this.untilComplete()
    await this.untilServing()
    return [...this.#loads].flatMap(([route, { calls }]) =>
      calls
        .filter(({ isOk, sentAtMs }) => !isOk && sentAtMs > sinceMs)
        .map(({ text }) => `${route}: ${text}`),
    )
  }

  get promises() {
    return {
      writes: this.acknowledged('write'),
      added: this.acknowledged('add'),
      held: this.acknowledged('hold'),
    }
  }

  async expectNothingLost({ writes, added, held } = this.promises): Promise<void> {
    await this.#stopLoad()
    const written = new Set((await this.ask('/writes')).split(','))
    expect(writes.filter(id => !written.has(id))).toEqual([])
    for (const id of held) await this.ask(`/release/${id}`)
    for (const id of [...added, ...held]) expect(await this.ask(`/check/${id}`)).toBe('true')
  }

  async #stopLoad(): Promise<void> {
    await Promise.all([...this.#loads.values()].map(load => load.stop()))
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#stopLoad(), super[Symbol.asyncDispose]()])
  }
}

describe('three machines without a store', { timeout: 900_000 }, () => {
  test('each machine in turn loses power, and its return fails no request', async () => {
    await using site = new LoadedMachines()
    await site.start()
    for (const machine of MACHINES) {
      await site.powerOff(machine)
      await site.untilServing()
      expect(await site.failuresDuring(() => site.boot(machine))).toEqual([])
    }
    await site.expectNothingLost()
  })

  test('a replacement with a new address restores the redundancy, and status says when', async () => {
    await using site = new LoadedMachines()
    await site.start()
    const { hubs: leader } = await site.leaders()
    await site.powerOff(leader)
    site.replace(leader)
    site.boot(leader)
    await eventually(() => site.hubs[leader]!.stderr.includes('The hub serves'), PATIENCE)
    await site.untilRedundant()
    await site.powerOff((leader + 1) % 3)
    await site.untilServing()
    await site.expectNothingLost()
  })

  test('nobody leads while two are down, and all three reboot in any order', async () => {
    await using site = new LoadedMachines()
    await site.start()
    const { service: survivor } = await site.leaders()
    const others = MACHINES.filter(machine => machine !== survivor)
    const untilNoQuorum = () =>
      eventually(async () => {
        const { stderr } = await site.operate('status')
        expect(stderr.trim().split('\n').at(-1)).toContain('the hubs have no quorum')
        return true
      }, PATIENCE)
    await site.powerOff(...others)
    await untilNoQuorum()
    await eventually(
      async () => (await (await site.post('/asLeader')).text()).includes('NotLeader'),
      PATIENCE,
    )
    for (const machine of others) site.boot(machine)
    await site.untilComplete()
    await site.untilServing()

    await site.powerOff(...MACHINES)
    site.boot(2)
    await untilNoQuorum()
    site.boot(0)
    await site.untilServing()
    site.boot(1)
    await site.untilComplete()

    await site.powerOff(...MACHINES)
    for (const machine of MACHINES) site.boot(machine)
    await site.untilComplete()
    await site.untilServing()
    await site.expectNothingLost()
  })

  test('the restarts of an upgrade fail no request', async () => {
    await using site = new LoadedMachines()
    await site.start()
    const failures = await site.failuresDuring(async () => {
      for (const machine of MACHINES) {
        expect((await site.hubs[machine]!.terminate(90_000)).code).toBe(0)
        site.startHub(machine)
        await site.untilRedundant()
        await site.agents[machine]!.terminate(90_000)
        site.startAgent(machine)
        await site.untilComplete()
      }
    })
    expect(failures).toEqual([])
    await site.expectNothingLost()
  })

  test('three lost disks wait for a copied backup, and fencing tokens still grow', async () => {
    await using site = new LoadedMachines()
    await site.start()
    const tokens = () =>
      Promise.all(['/leader', '/write/key'].map(async path => BigInt((await site.ask(path)).split(' ')[1]!)))
    const saved = site.promises
    expect((await (await site.operate('backup', 'saved')).ended).code).toBe(0)
    // The backup does not know the terms that start here.
    expect((await (await site.operate('restart', '--name', 'shop')).ended).code).toBe(0)
    const before = await tokens()
    await site.powerOff(...MACHINES)
    for (const machine of MACHINES) site.wipe(machine)
    for (const machine of MACHINES) site.boot(machine)
    await eventually(() => site.hubs.every(({ stderr }) => stderr.includes('--restore')), PATIENCE)

    await site.hubs[1]!.terminate()
    copyFileSync(join(site.diskOf(EDGE), 'saved'), join(site.diskOf(1), 'saved'))
    site.startHub(1, '--restore', 'saved')
    await site.untilComplete()
    for (const [at, token] of (await tokens()).entries()) expect(token).toBeGreaterThan(before[at]!)
    // At first, only this machine had the backup's large values.
    await site.powerOff(1)
    await site.untilServing()
    await site.expectNothingLost(saved)
  })
})
