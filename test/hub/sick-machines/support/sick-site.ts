import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, temporaryFolder } from '@conclave/testing'
import { expect, onTestFailed } from 'vitest'
import { MACHINES, NAMES, PATIENCE, ThreeMachines } from '../../../../bench/machines/three-machines.ts'
import { Traffic } from '../../../../bench/machines/traffic.ts'
import { QUICK_JAVA } from '../../../../bench/support/three-hubs.ts'
import { root } from '../../../../scripts/workspaces.mjs'
import { buildDiskTools, LoopDisk } from './loop-disk.ts'

export const ROLES = ['leading', 'following'] as const
/** This machine is the worst case, because its server wins each tie in an election. */
const LEADING = 2
export const othersOf = (machine: number) => MACHINES.filter(each => each !== machine)

/** Three machines under steady traffic. Each has its own ext4 disk, which can be slow, hang and lose power. */
export class SickSite extends ThreeMachines {
  traffic!: Traffic
  readonly #tools: ReturnType<typeof temporaryFolder>
  readonly #disks: LoopDisk[]

  constructor() {
    const folder = temporaryFolder()
    const { slowSync, cutPower } = buildDiskTools(folder.path)
    // The path is relative to each machine's home.
    super(1, { ...QUICK_JAVA, LD_PRELOAD: slowSync }, { SLOW_SYNC_FILE: 'sync-delay' })
    this.#tools = folder
    this.#disks = MACHINES.map(
      machine => new LoopDisk(join(folder.path, `image-${machine}`), this.diskOf(machine), cutPower),
    )
    onTestFailed(() => void process.stderr.write(this.logs))
  }

  /** Resolves to a machine that holds all three leaders, or none. */
  async startWith(role: (typeof ROLES)[number]): Promise<number> {
    await this.start()
    await this.#gatherLeaders()
    this.startWorker()
    this.traffic = new Traffic(path => this.post(path))
    await this.untilServing()
    return role === 'leading' ? LEADING : 0
  }

  /** Delays each `fsync` of a machine. 0 repairs the disk. */
  delaySyncs(machine: number, delayMs: number): void {
    const file = join(this.diskOf(machine), 'sync-delay')
    if (delayMs === 0) rmSync(file)
    else writeFileSync(file, String(delayMs))
  }

  /** Drops the packets that other machines send to these TCP ports. Needs the tag `nftables`. */
  async block(machine: number, ports: string): Promise<void> {
    const chain = 'add table inet test; add chain inet test in { type filter hook input priority 0; }'
    const rule = `add rule inet test in iifname cable tcp dport ${ports} drop`
    const nft = this.hosts.start(machine, [
      join(root, '.cache/programs/nftables/run/nft'),
      `${chain}; ${rule}`,
    ])
    expect((await nft.ended).code, nft.stderr).toBe(0)
  }

  /** Each later access to the machine's disk fails, until its next boot. */
  breakDisk(machine: number): void {
    this.#disks[machine]!.cutPower()
  }

  /** Unsynced data is lost. */
  override async powerOff(...machines: readonly number[]): Promise<void> {
    for (const machine of machines) this.hosts.disconnect(machine)
    for (const machine of machines) this.#disks[machine]!.cutPower()
    await super.powerOff(...machines)
    for (const machine of machines) this.#disks[machine]!.powerOn()
  }

  /** The pids of a machine's processes whose command line has this text. */
  pidsOf(machine: number, text: string): number[] {
    return this.memoryOf(machine).flatMap(({ command, pid }) => (command.includes(text) ? pid : []))
  }

  serverPid(machine: number): number | undefined {
    return this.pidsOf(machine, 'QuorumPeerMain')[0]
  }

  serverLog(machine: number): string {
    return readFileSync(join(this.diskOf(machine), 'data/hub-server/conclave-server.log'), 'utf8')
  }

  async untilServing(): Promise<void> {
    const sinceMs = performance.now()
    await eventually(() => this.traffic.isServing(sinceMs), { ...PATIENCE, what: 'served calls' })
  }

  /** Causes a fault, waits for `until` and for served calls, and prints how long calls were not served. */
  async suffer(what: string, fault: () => unknown, until: () => Promise<unknown>): Promise<void> {
    const sinceMs = performance.now()
    await fault()
    await until()
    await this.untilServing()
    const unserved = this.traffic.unserved(sinceMs)
    const seconds = ((unserved.at(-1)?.sentAtMs ?? sinceMs) - sinceMs) / 1_000
    const { length } = this.traffic.calls.filter(({ sentAtMs }) => sentAtMs >= sinceMs)
    process.stdout.write(
      `${what}: ${unserved.length} of ${length} calls unserved, the last after ${seconds.toFixed(1)} s\n`,
    )
  }

  async untilSaid(machine: number, text: string): Promise<void> {
    await eventually(() => this.hubs[machine]!.stderr.includes(text), { ...PATIENCE, what: `'${text}'` })
  }

  /** Lets time pass by the hub's own measure: it waits until the hub has tested its disk so many more times. */
  async untilWrites(machine: number, count: number): Promise<void> {
    const probe = join(this.diskOf(machine), 'data/conclave-server.probe')
    const times = new Set<number | undefined>([undefined])
    const hasAll = () => times.add(statSync(probe, { throwIfNoEntry: false })?.mtimeMs).size > count
    await eventually(hasAll, { ...PATIENCE, everyMs: 200, what: `${count} tests of the disk` })
  }

  async hubsHealth() {
    const { stdout, stderr } = await this.operate('status', '--json')
    if (stdout === '') throw new Error(stderr)
    return JSON.parse(stdout).hubs
  }

  /** Waits until `status` shows a risk, and a matching problem of this machine. Resolves to that problem. */
  untilProblem(machine: number, cause: RegExp) {
    const find = async () => {
      const hubs = await this.hubsHealth()
      const { problems } = hubs.members.find(({ name }) => name.startsWith(NAMES[machine]))
      const found = problems.find(problem => cause.test(problem.cause))
      if (found === undefined || hubs.survivesLoss) throw new Error(JSON.stringify(hubs))
      return found
    }
    return eventually(find, { ...PATIENCE, what: `the problem ${cause}` })
  }

  /** Waits until another machine leads the servers and the hubs. */
  async untilDeposed(machine: number): Promise<void> {
    const isDeposed = async () => {
      const { servers, hubs } = await this.leaders()
      return [servers, hubs].every(leader => othersOf(machine).includes(leader))
    }
    await eventually(isDeposed, { ...PATIENCE, what: 'other leaders' })
  }

  /** Waits for "would survive", and proves it: each other machine loses power in turn. */
  async proveRedundancy(machine: number): Promise<void> {
    for (const other of othersOf(machine)) {
      await this.untilRedundant()
      await this.suffer(
        'a power loss',
        () => this.powerOff(other),
        async () => {},
      )
      this.boot(other)
    }
    await this.untilRedundant()
  }

  /** Ends the traffic. Each acknowledged task must have its result, and no two leaders may have overlapped. */
  async expectNothingLost(): Promise<void> {
    await this.traffic.stop()
    expect(this.traffic.staleAnswers).toEqual([])
    for (const id of this.traffic.acknowledged('add')) expect(await this.ask(`/check/${id}`)).toBe('true')
    const notes = this.traffic.acknowledged('note')
    for (let at = 0; at < notes.length; at += 50)
      expect(await this.ask(`/lostNotes/${notes.slice(at, at + 50).join()}`)).toBe('')
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await this.traffic?.stop()
    for (const disk of this.#disks) disk[Symbol.dispose]()
    await super[Symbol.asyncDispose]()
    await this.#tools.remove()
  }

  /** Restarts hubs and agents until all three leaders are on `LEADING`. */
  async #gatherLeaders(): Promise<void> {
    for (;;) {
      const { servers, hubs, service } = await this.leaders()
      const hub = [servers, hubs].find(leader => leader !== LEADING)
      if (hub !== undefined) {
        await this.hubs[hub]!.terminate(90_000)
        this.startHub(hub)
      } else if (service !== LEADING) {
        await this.agents[service]!.terminate(90_000)
        this.startAgent(service)
      } else return
      await this.untilComplete()
    }
  }
}
