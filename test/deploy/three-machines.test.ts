// Follows docs/guides/three-machines.md word for word. Each machine is a container with Debian's systemd, nftables and HAProxy.
// @module-tag root
// @module-tag debian-server
// @module-tag maven-repository

import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { readText } from '../architecture/repository.ts'
import { addressOf } from '../cluster/support/hosts.ts'
import { failuresIn, type Traffic, type Answer } from './support/fleet.ts'
import { blockOf } from './support/guides.ts'
import { MANIFEST, Site as Machines } from './support/site.ts'

const GUIDE = readText('docs/guides/three-machines.md')
const COMMANDS = [...GUIDE.matchAll(/^```sh\n(.*?)\n```$/gms)].flatMap(([, block]) => block!.split('\n'))
const APP = blockOf('own-service', '// app.ts')
const SLOWLY = { everyMs: 2_000, timeoutMs: 240_000 }
const SEARCH = '/search/tea'

const guide = (text: string): string => blockOf('three-machines', text)
const bodiesOf = (answers: readonly Answer[]) => [...new Set(answers.map(({ body }) => body))]

class Site extends Machines implements AsyncDisposable {
  /** The lines that the reader has pasted into each machine's shell. */
  readonly pasted = ['', '', '']
  readonly followed = new Set<string>()

  /** Runs a block of the guide in a root shell. */
  follow(host: number, block: string): Promise<string> {
    for (const line of block.trim().split('\n')) this.followed.add(line)
    return this.machines[host]!.run(`exec 2>&1; cd\n${this.pasted[host]}\n${block}`)
  }

  followOnEach(block: string): Promise<string[]> {
    return Promise.all(this.machines.map((_, host) => this.follow(host, block)))
  }

  async installRelease(release: string, app: string): Promise<void> {
    const folder = join('/srv/shop/releases', release)
    for (const machine of this.machines)
      machine.write({ [`${folder}/app.ts`]: app, [`${folder}/package.json`]: MANIFEST })
    await this.followOnEach(guide('ln -sfn').replaceAll('v1', release))
  }

  /** Waits until the program is healthy, with this many ready replicas on each host. */
  async untilReplicas(expected: Record<string, number>): Promise<void> {
    await eventually(async () => {
      const status = JSON.parse(
        await this.follow(1, guide('conclave status').replace('\n', ' --json 2>/dev/null')),
      )
      const nodes = JSON.parse(
        await this.follow(1, 'conclave nodes --json --connect "$CONCLAVE_OPERATOR" 2>/dev/null'),
      )
      const counts: Record<string, number> = {}
      for (const { host, state, role } of nodes)
        if (role === 'worker' && state === 'up') counts[host] = (counts[host] ?? 0) + 1
      const [{ ready, problem }] = status.programs
      return expect([counts, ready, problem ?? null, status.serviceProblems ?? []]).toEqual([
        expected,
        6,
        null,
        [],
      ])
    }, SLOWLY)
  }
}

test('three machines - the guide has at most twelve commands, and chains none', () => {
  expect(COMMANDS.length).toBeLessThanOrEqual(12)
  expect(COMMANDS.filter(command => /[;&|]/.test(command))).toEqual([])
})

test(
  "three machines - the quick start's service serves, deploys and loses machines as the guide says",
  { timeout: 1_500_000 },
  async () => {
    // oxlint-disable-next-line typescript/await-thenable
    await using site = new Site()
    await site.boot()
    try {
      await setUp(site)
      await checkExposure(site)
      await deploy(site)
      await loseMachine(site)
      await loseHub(site)
    } catch (error) {
      process.stderr.write(await site.logs())
      throw error
    }
    expect(COMMANDS.filter(command => !site.followed.has(command))).toEqual([])
  },
)

const TWO_EACH = { 'host-1': 2, 'host-2': 2, 'host-3': 2 }

async function setUp(site: Site): Promise<void> {
  await site.followOnEach(guide('npm install -g'))
  for (const machine of site.machines) machine.write({ '/etc/nftables.conf': guide('policy drop') })
  await site.followOnEach(guide('--now nftables'))

  const credentials = await site.follow(0, guide('hub init'))
  const lineOf = (name: string) => new RegExp(`^${name}=.*\n`, 'm').exec(credentials)![0]
  site.pasted.fill(lineOf('CONCLAVE_CONNECT'))
  site.pasted[1] += lineOf('CONCLAVE_OPERATOR')

  await site.installRelease('v1', APP)
  for (const output of await site.followOnEach(guide('conclave up')))
    expect(output).toContain(guide('starts at every boot'))
  await site.follow(1, guide('conclave scale'))

  for (const machine of site.machines)
    appendFileSync(machine.pathOf('/etc/haproxy/haproxy.cfg'), guide('listen shop'))
  await site.followOnEach(guide('reload haproxy'))
  // The reload returns before HAProxy has opened its new port.
  await eventually(
    async () => (await site.askFromOutside(`http://${addressOf(1)}/version`)) === '200',
    SLOWLY,
  )
  const [before, after] = guide('"hits"').trim().split('…')
  const found = await site.follow(2, guide('curl'))
  expect(found.replace(/(?<="term":")\d+/, '')).toContain(before! + after!)
  await site.untilReplicas(TWO_EACH)
}

async function checkExposure(site: Site): Promise<void> {
  const instances = await site.follow(1, 'conclave services list shop --connect "$CONCLAVE_OPERATOR"')
  const [, port] = /10\.9\.0\.1:(\d+)/.exec(instances)!
  const origin = `http://${addressOf(0)}`
  const closed = [3000, 7000, port].map(each => site.askFromOutside(`${origin}:${each}/version`))
  expect(await Promise.all(closed)).toEqual(Array(3).fill('TimeoutError'))
  expect(await site.askFromOutside(`${origin}/version`)).toBe('200')
  expect(await site.askFromOutside(`${origin}/gather/tea`, 'POST')).toBe('403')

  // Only root's file may hold the secret.
  const secret = /:(\w[^:@]*)@/.exec(site.pasted[0]!.replace('://', ''))![1]!
  const visible = await site.machines[0]!.run(
    'cat /proc/[0-9]*/cmdline /etc/systemd/system/conclave*/* /etc/conclave-*.env 2>&1 || true',
    'app',
  )
  expect(visible).toContain('--rollback')
  expect(visible + (await site.follow(0, 'journalctl'))).not.toContain(secret)
  expect(readFileSync(site.machines[0]!.pathOf('/etc/conclave-shop.env'), 'utf8')).toContain(secret)
}

async function deploy(site: Site): Promise<void> {
  const traffic = site.traffic(1, { [SEARCH]: 4, '/version': 6 })
  expect(bodiesOf(await traffic.next(12, '/version'))).toEqual(['version 1'])
  await site.installRelease('v2', APP.replace('version 1', 'version 2'))
  await site.follow(1, guide('conclave restart'))
  expect(failuresIn(await traffic.stop())).toEqual({})

  const later = site.traffic(1, { [SEARCH]: 4, '/version': 6 })
  await site.installRelease('v3', APP.replace('connectCluster({', 'conectCluster({'))
  const broken = await site.machines[1]!.try(site.pasted[1] + guide('conclave restart'))
  expect(broken).toMatchObject({ code: 1, stderr: expect.stringContaining('6 replicas run v2') })
  await later.next(12, SEARCH)
  const answers = await later.stop()
  expect(failuresIn(answers)).toEqual({})
  expect(bodiesOf(answers.filter(({ path }) => path === '/version'))).toEqual(['version 2'])
}

/** Waits until a stretch of requests on each path succeeds. Requests from the outage may still be open. */
async function untilServing(traffic: Traffic, paths: readonly string[]): Promise<void> {
  const stretch = async (path: string) => expect(failuresIn(await traffic.next(24, path))).toEqual({})
  await eventually(() => Promise.all(paths.map(stretch)), SLOWLY)
}

/** The link still names the broken release, so the new replicas also prove the pin. */
async function loseMachine(site: Site): Promise<void> {
  const during = site.traffic(1, { [SEARCH]: 4, '/version': 6 })
  await during.next(4, SEARCH)
  await site.switchOff(2)
  await site.untilReplicas({ 'host-1': 3, 'host-2': 3 })
  expect(await site.follow(1, guide('conclave status'))).toMatch(/shop {2}6 of 6 ready/)
  await untilServing(during, [SEARCH, '/version'])

  const after = site.traffic(1, { [SEARCH]: 4, '/version': 6 })
  await site.switchOn(2)
  await site.untilReplicas(TWO_EACH)
  await after.next(12, SEARCH)
  const answers = await after.stop()
  expect(failuresIn(answers)).toEqual({})
  expect(bodiesOf(answers.filter(({ path }) => path === '/version'))).toEqual(['version 2'])
  await site.follow(2, 'systemctl is-active nftables haproxy')
  report('while host-3 was lost', await during.stop())
}

async function loseHub(site: Site): Promise<void> {
  const pidsOn = async (name: string): Promise<number[]> =>
    JSON.parse(await site.follow(1, 'conclave nodes --json --connect "$CONCLAVE_OPERATOR"'))
      .filter(({ host, role, state }) => host === name && role === 'worker' && state === 'up')
      .map(({ pid }) => pid)
      .sort()
  const [pid] = await pidsOn('host-3')
  const bystanders = await pidsOn('host-2')
  const during = site.traffic(1, { [SEARCH]: 4, '/version': 6 })
  await during.next(4, SEARCH)
  await site.switchOff(0)
  await eventually(async () => {
    const searches = await during.next(8, SEARCH)
    return searches.every(({ status }) => status !== 200)
  }, SLOWLY)
  await site.follow(2, `kill -9 ${pid}`)
  await untilServing(during, ['/version'])
  expect((await site.machines[1]!.try(site.pasted[1] + guide('conclave scale'))).code).toBe(1)

  await site.switchOn(0)
  await site.untilReplicas(TWO_EACH)
  await untilServing(during, [SEARCH, '/version'])
  expect(await site.follow(0, 'ls /var/lib/conclave/backups')).toContain('.backup')
  const answers = await during.stop()
  report('while the hub was lost', answers)
  expect(await pidsOn('host-2')).toEqual(bystanders)
  expect(answers.filter(({ status }) => status === 503)).toEqual([])
}

function report(phase: string, answers: readonly Answer[]): void {
  process.stderr.write(
    `Of ${answers.length} requests, these failed ${phase}: ${JSON.stringify(failuresIn(answers))}\n`,
  )
}
