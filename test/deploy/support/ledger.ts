import { readFileSync } from 'node:fs'
import { eventually } from '@conclave/testing'
import { expect } from 'vitest'
import { readText } from '../../architecture/repository.ts'
import type { SystemdMachine } from './systemd-machine.ts'

const PATIENCE = { everyMs: 500, timeoutMs: 240_000 }

/**
 * Steady tasks and writes from a machine of a `Site` that never fails. No worker runs between two checks, so the tasks
 * must survive on the hubs.
 */
export class Ledger {
  readonly #machine: SystemdMachine

  constructor(machine: SystemdMachine) {
    this.#machine = machine
  }

  /** `variables` sets `CONCLAVE_CONNECT`. */
  async start(variables: string): Promise<void> {
    this.#machine.write({
      '/root/ledger.mjs': readText('test/deploy/support/ledger-client.js'),
      '/root/ledger.env': variables,
      '/etc/systemd/system/conclave-ledger@.service':
        '[Service]\nEnvironmentFile=/root/ledger.env\nExecStart=node /root/ledger.mjs %i\n',
    })
    await this.#machine.run(`cd; touch acknowledged failures tasks
      npm install ./conclave-[0-9]*.tgz
      systemctl start conclave-ledger@write`)
    await this.untilProgress()
  }

  get acknowledged(): readonly string[] {
    return this.#linesOf('acknowledged')
  }

  /** The adds that have failed. A plain znode write may fail with any lost connection, so it does not count. */
  get failures(): readonly string[] {
    return this.#linesOf('failures').filter(line => line.startsWith('task'))
  }

  /** Waits until the cluster has acknowledged another write, and another task with a large input. */
  async untilProgress(): Promise<void> {
    const { length } = this.acknowledged
    for (const entry of [/^znode/m, /^task \d*0$/m])
      await eventually(() => expect(this.acknowledged.slice(length).join('\n')).toMatch(entry), PATIENCE)
  }

  /** Checks that the writer still works, and that the cluster has lost none of these entries. */
  async expectComplete(entries: readonly string[] = this.acknowledged): Promise<void> {
    await this.untilProgress()
    await this.#machine.run(': >/root/znodes; systemctl start conclave-ledger@read')
    await eventually(() => {
      const found = new Set([...this.#linesOf('tasks'), ...this.#linesOf('znodes')])
      return expect(entries.filter(entry => !found.has(entry))).toEqual([])
    }, PATIENCE)
    await this.#machine.run('systemctl stop conclave-ledger@read')
  }

  #linesOf(file: string): string[] {
    return readFileSync(this.#machine.pathOf(`/root/${file}`), 'utf8')
      .split('\n')
      .slice(0, -1)
  }
}
