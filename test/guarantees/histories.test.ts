import { existsSync, readFileSync, rmSync, writeFileSync, copyFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually } from '@conclave/testing'
import { expect, onTestFailed, test } from 'vitest'
import { HUBS } from '../../bench/support/three-hubs.ts'
import { HubHosts, PATIENCE } from '../hub/support/hub-hosts.ts'
import { checkJournal } from './porcupine.ts'

const PARTICIPANT = fileURLToPath(new URL('./participant.mjs', import.meta.url))
const LEASES = ['lock', 'leader', 'lock-short', 'leader-short']
const OBJECTS = [...LEASES, 'config']
const SRVR = ['bash', '-c', 'exec 3<>/dev/tcp/127.0.0.1/7014 && printf srvr >&3 && timeout 5 cat <&3']

/** Three machines, each with a hub and a participant. */
class Site extends HubHosts {
  readonly participants = []
  readonly journal = this.pathOf('journal')

  boot(machine) {
    this.hosts.connect(machine)
    this.start(machine)
    const command = [process.execPath, PARTICIPANT, this.journal, this.pathOf(`keep-${machine}`)]
    this.participants[machine] = this.hosts.start(machine, command, { env: this.env })
  }

  signal(machine, signal) {
    const pids = this.hosts.processesOn(machine)
    for (const pid of pids) process.kill(pid, signal)
    return pids
  }

  /** The operations that have returned, in the order of their calls. */
  get operations() {
    const lines = existsSync(this.journal) ? readFileSync(this.journal, 'utf8').split('\n').slice(0, -1) : []
    const operations = new Map()
    for (const [number, text] of lines.entries()) {
      const line = JSON.parse(text)
      operations.set(line.id, { called: number, ...operations.get(line.id), ...line })
    }
    return [...operations.values()].filter(({ outcome }) => outcome !== undefined)
  }

  /** Waits until one of these machines has begun and finished a write and a read of each object. */
  async untilServed(machines) {
    const since = this.operations.at(-1)?.called ?? 0
    const isServed = () => {
      for (const participant of machines.map(machine => this.participants[machine]))
        if (!participant.isRunning) throw new Error(participant.stderr)
      const recent = this.operations
        .filter(({ called, outcome }) => called > since && outcome === 'ok')
        .filter(({ id }) => machines.some(machine => id.startsWith(`host-${machine}/`)))
      const has = (object, op) => recent.some(each => each.object === object && each.op === op)
      return OBJECTS.every(object => has(object, 'write') && has(object, 'read'))
    }
    await eventually(isServed, {
      ...PATIENCE,
      everyMs: 1_000,
      what: `writes and reads on ${machines.join()}`,
    })
  }

  /** Waits until two ZooKeeper servers follow the third. */
  leadingMachine() {
    const find = async () => {
      const asked = HUBS.map(machine => this.hosts.start(machine, SRVR))
      await Promise.all(asked.map(({ ended }) => ended))
      const modes = asked.map(({ stdout }) => /^Mode: (\w+)/m.exec(stdout)?.[1] ?? '')
      return modes.toSorted().join() === 'follower,follower,leader' && modes.indexOf('leader')
    }
    return eventually(find, { ...PATIENCE, everyMs: 1_000, what: 'a complete ensemble' })
  }
}

/** Each fault returns its repair. */
const FAULTS = {
  async 'power loss'(site, machine) {
    site.hosts.disconnect(machine)
    await eventually(() => site.signal(machine, 'SIGKILL').length === 0, PATIENCE)
    return () => site.boot(machine)
  },
  partition(site, machine) {
    site.hosts.disconnect(machine)
    return () => site.hosts.connect(machine)
  },
  'one-way partition'(site, machine) {
    const others = HUBS.filter(other => other !== machine)
    for (const other of others) site.hosts.losePackets(machine, other)
    return () => site.hosts.deliverPackets(machine)
  },
  'paused machine'(site, machine) {
    site.signal(machine, 'SIGSTOP')
    return () => site.signal(machine, 'SIGCONT')
  },
  'paused holder'(site, machine) {
    site.participants[machine].signal('SIGSTOP')
    return () => site.participants[machine].signal('SIGCONT')
  },
}

const ROUNDS = [
  ['power loss', 'leading'],
  ['partition', 'leading'],
  ['paused machine', 'leading'],
  ['power loss', 'following'],
  ['one-way partition', 'following'],
  ['paused holder', 'following'],
]

test(
  'histories - Porcupine accepts locks, leaders and configuration under faults, and finds a planted second holder',
  { tags: ['root', 'apache-zookeeper', 'porcupine'], timeout: 1_200_000 },
  async () => {
    await using site = new Site()
    onTestFailed(() => void process.stderr.write(site.logs))
    for (const machine of HUBS) site.boot(machine)
    for (const machine of HUBS) await site.untilServed([machine])

    let closes = 0
    for (const [fault, role] of ROUNDS) {
      await site.untilReady(true, true, true)
      const victim = ((await site.leadingMachine()) + (role === 'leading' ? 0 : 1)) % HUBS.length
      // The victim keeps each lease that it gets, so the fault hits the holder of all of them.
      writeFileSync(site.pathOf(`keep-${victim}`), '')
      await site.untilServed([victim])
      const repair = await FAULTS[fault](site, victim)
      await site.untilServed(HUBS.filter(machine => machine !== victim))
      closes += site.hubs.filter(({ stderr }) => stderr.includes('a short lease has run out')).length
      rmSync(site.pathOf(`keep-${victim}`))
      repair()
      await site.untilServed([victim])
    }
    for (const participant of site.participants) await participant.kill()

    const verdicts = await checkJournal(site.journal)
    const expected = { ...Object.fromEntries(OBJECTS.map(object => [object, 'Ok'])), planted: 'Illegal' }
    const copy = join(tmpdir(), `conclave-history-${process.pid}`)
    if (OBJECTS.some(object => verdicts[object] !== 'Ok')) copyFileSync(site.journal, copy)
    expect(verdicts, `the journal is in ${copy}`).toEqual(expected)
    const { operations } = site
    const count = fields =>
      operations.filter(each => Object.entries(fields).every(([key, value]) => each[key] === value)).length
    for (const object of LEASES)
      expect(count({ object, op: 'write', error: 'MultiError' })).toBeGreaterThan(0)
    expect(closes, 'short leases that hubs have ended').toBeGreaterThan(0)
    expect(count({ outcome: 'unknown' })).toBeGreaterThan(0)
    const holders = count({ op: 'acquire', outcome: 'ok' })
    process.stdout.write(
      `${operations.length} operations, ${holders} holders, ${count({ outcome: 'unknown' })} unknown outcomes\n`,
    )
  },
)
