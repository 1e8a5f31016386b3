import { appendFileSync } from 'node:fs'
import { eventually } from '@conclave/testing'
import { expect } from 'vitest'
import type { Ended } from '../../support/conclave.ts'
import { blockOf } from './guides.ts'
import { MANIFEST, nameOf, type Site } from './site.ts'

export const APP: string = blockOf('own-service', '// app.ts')
export const SLOWLY = { everyMs: 2_000, timeoutMs: 240_000 }

export const guide = (text: string, without?: string): string => blockOf('three-machines', text, without)

/** The reader of docs/guides/three-machines.md, with a root shell on each machine. */
export class Operator {
  /** The lines that have run. */
  readonly followed: Set<string> = new Set()
  readonly #site: Site
  /** The output of `hub init`, as the password manager keeps it. */
  #saved = ''

  constructor(site: Site) {
    this.#site = site
  }

  savedLine(variable: string): string {
    return new RegExp(`^${variable}=.*\n`, 'm').exec(this.#saved)?.[0] ?? ''
  }

  try(host: number, block: string, input?: string): Promise<Ended> {
    for (const line of block.trim().split('\n')) this.followed.add(line)
    const pasted = this.savedLine('CONCLAVE_CONNECT') + this.savedLine('CONCLAVE_OPERATOR')
    return this.#site.machines[host]!.try(`cd\n${pasted}${block}`, 'root', input)
  }

  /** Runs commands that must succeed, and returns all their output. */
  async follow(host: number, block: string, input?: string): Promise<string> {
    const { code, stdout, stderr } = await this.try(host, block, input)
    expect(code, `${nameOf(host)}: ${block}\n${stdout}${stderr}`).toBe(0)
    return stdout + stderr
  }

  /** Installs Conclave and the firewall. */
  async prepare(host: number): Promise<void> {
    await this.follow(host, guide('npm install -g'))
    this.#site.machines[host]!.write({
      '/etc/nftables.conf': guide('chain input'),
      '/etc/systemd/system/nftables.service.d/conclave.conf': guide('ExecStop'),
    })
    await this.follow(host, guide('--now nftables'))
  }

  async initHub(): Promise<void> {
    this.#saved = await this.follow(0, guide('hub init'))
  }

  async joinHub(host: number, command: string = guide('hub join', '--restore')): Promise<void> {
    await this.follow(host, command, this.savedLine('CONCLAVE_JOIN_TOKEN').replace(/^\w+=/, ''))
  }

  async installRelease(host: number, release: string, app: string): Promise<void> {
    const folder = `/srv/shop/releases/${release}`
    this.#site.machines[host]!.write({ [`${folder}/app.ts`]: app, [`${folder}/package.json`]: MANIFEST })
    await this.follow(host, guide('ln -sfn').replaceAll('v1', release))
  }

  async startService(host: number, release: string, app: string): Promise<void> {
    await this.installRelease(host, release, app)
    expect(await this.follow(host, guide('conclave up'))).toContain(guide('starts at every boot'))
  }

  async addBalancer(host: number): Promise<void> {
    const site = this.#site
    appendFileSync(site.machines[host]!.pathOf('/etc/haproxy/haproxy.cfg'), guide('listen shop'))
    await this.follow(host, guide('reload haproxy'))
    // The reload returns before HAProxy has opened its new port.
    await eventually(
      async () => (await site.askFromOutside(`http://${site.addresses[host]}/version`)) === '200',
      SLOWLY,
    )
  }

  async untilRedundant(): Promise<void> {
    await eventually(
      async () => expect(await this.follow(1, guide('conclave status'))).toContain(guide('would survive')),
      SLOWLY,
    )
  }

  /** Waits until the service is healthy, and its six replicas are spread evenly across these machines. */
  async untilReplicasOn(hosts: readonly number[]): Promise<void> {
    const count = async (host: number) => Number(await this.follow(host, "pgrep -cf '^node --import tsx'"))
    await eventually(async () => {
      expect(await Promise.all(hosts.map(count))).toEqual(hosts.map(() => 6 / hosts.length))
      const { stdout } = await this.try(hosts[0]!, guide('conclave status').replace('\n', ' --json'))
      const { programs, serviceProblems = [] } = JSON.parse(stdout)
      return expect([programs[0].ready, programs[0].problem ?? null, serviceProblems]).toEqual([6, null, []])
    }, SLOWLY)
  }
}
