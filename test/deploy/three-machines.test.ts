// Follows docs/guides/three-machines.md word for word. Each machine is a container with Debian's systemd, nftables and HAProxy.

import { appendFileSync, copyFileSync, readdirSync, readFileSync } from 'node:fs'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { SERVER_PACKAGES } from '../../scripts/needs.mjs'
import { readText } from '../architecture/repository.ts'
import { failuresIn, type Answer, type Traffic } from './support/fleet.ts'
import { Ledger } from './support/ledger.ts'
import { MemoryPeaks } from './support/memory-peaks.ts'
import { APP, guide, Operator, SLOWLY } from './support/operator.ts'
import { BACKUP_SERVER, MACHINES, MEMORY_BYTES, nameOf, OUTSIDE, Site } from './support/site.ts'

const GUIDE = readText('docs/guides/three-machines.md')
const COMMANDS = [...GUIDE.matchAll(/^```sh\n(.*?)\n```$/gms)].flatMap(([, block]) => block!.split('\n'))
const SEARCH = '/search/tea'
const RATES = { [SEARCH]: 1, '/version': 3 }
const SECOND_APP = APP.replace('version 1', 'version 2')

interface Story {
  readonly site: Site
  readonly operator: Operator
  readonly ledger: Ledger
}

test('three machines - the guide has at most 15 commands, and chains none', { tags: ['quick'] }, () => {
  expect(COMMANDS.length).toBeLessThanOrEqual(15)
  expect(COMMANDS.filter(command => /[;&|]/.test(command))).toEqual([])
})

test(
  "three machines - the guide asks for the test's packages and Conclave's Node.js",
  { tags: ['quick'] },
  () => {
    const ofTest = ['maven', 'procps', 'sed', 'openssh-server']
    expect([.../`apt-get install (.*)`/.exec(GUIDE)![1]!.split(' '), ...ofTest].sort()).toEqual(
      SERVER_PACKAGES.toSorted(),
    )
    expect(GUIDE).toContain(
      `Node.js ${JSON.parse(readText('package.json')).engines.node.replace('>=', '')} or newer`,
    )
  },
)

test(
  "three machines - the quick start's service survives each event of the guide",
  { tags: ['root', 'debian-server', 'current-zookeeper'], timeout: 2_700_000 },
  async () => {
    await using site = new Site({ hasIpv6: true })
    await site.boot()
    await site.addBackupServer()
    using peaks = new MemoryPeaks(site)
    const story = { site, operator: new Operator(site), ledger: new Ledger(site.machines[BACKUP_SERVER]!) }
    const steps = [
      setUp,
      checkFirewall,
      checkSecrets,
      upgrade,
      deployBrokenRelease,
      loseEachMachine,
      replaceMachine,
      loseTwoMachines,
      rebootAll,
      loseAllDisks,
    ]
    try {
      for (const step of steps) {
        const startMs = performance.now()
        await step(story)
        report(`${step.name} took ${Math.round((performance.now() - startMs) / 1_000)} s`)
      }
    } catch (error) {
      report(await site.logs())
      throw error
    }
    expect(COMMANDS.filter(command => !story.operator.followed.has(command))).toEqual([])
    report(
      `Peak memory of each machine, in MB: ${peaks.bytes.map(bytes => Math.round(bytes / 1e6)).join(', ')}`,
    )
    expect(Math.max(...peaks.bytes)).toBeLessThan(MEMORY_BYTES)
    expect(site.machines.filter(({ oomKills }) => oomKills > 0)).toEqual([])
  },
)

async function setUp({ site, operator, ledger }: Story): Promise<void> {
  await site.machines[0]!.run('nft add table ip docker')
  await onEach(host => operator.prepare(host))
  await operator.initHub()
  await Promise.all([1, 2].map(host => operator.joinHub(host)))
  await operator.untilRedundant()
  await onEach(host => operator.startService(host, 'v1', APP))
  await operator.follow(1, guide('conclave scale'))
  await onEach(host => operator.addBalancer(host))
  const found = await operator.follow(2, guide('curl'))
  expect(found.replace(/(?<="term":")\d+/, '…')).toContain(guide('"hits"').trim())
  expect(await operator.follow(0, /conclave logs \w+/.exec(GUIDE)![0])).toContain('Using the agent of shop')
  await onEach(host => operator.follow(host, guide('rsync')))
  await ledger.start(operator.savedLine('CONCLAVE_CONNECT'))
  await operator.untilReplicasOn(MACHINES)
}

async function checkFirewall({ site, operator }: Story): Promise<void> {
  const machine = site.machines[0]!
  for (const action of ['reload', 'stop', 'start', 'restart'])
    expect(await machine.run(`systemctl ${action} nftables; nft list tables`), action).toContain('docker')

  // Port 8080 stands for another program.
  const [tls] = /bind :443[^`]*/.exec(GUIDE)!
  appendFileSync(machine.pathOf('/etc/haproxy/haproxy.cfg'), `  ${tls}\n  bind :8080\n`)
  const address = site.addresses[0]!
  await machine.run(
    `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=${address} -keyout - >/etc/haproxy/shop.pem`,
  )
  await operator.follow(0, guide('reload haproxy'))
  await eventually(
    async () => (await site.askFromOutside(`http://${address}:8080/version`)) === '200',
    SLOWLY,
  )
  const trust = ['--cacert', machine.pathOf('/etc/haproxy/shop.pem'), '--noproxy', '*']
  const curl = site.hosts.start(OUTSIDE, ['curl', '-sS', ...trust, `https://${address}/version`])
  await curl.ended
  expect(curl.stdout, curl.stderr).toMatch(/^version \d/)
  expect(await site.askFromOutside(`http://${address}/gather/tea`, 'POST')).toBe('403')

  const sockets = site.hosts.start(0, ['ss', '-Htln', 'not src 127.0.0.0/8'])
  await sockets.ended
  const ports = sockets.stdout.match(/(?<=:)\d+(?= )/g)!.filter(port => !['80', '443', '8080'].includes(port))
  expect(ports).toEqual(expect.arrayContaining(['3000', '7000', '7010', expect.stringMatching(/^6\d{4}$/)]))
  const ask = async (port: string) => [port, await site.askFromOutside(`http://${address}:${port}/version`)]
  expect(await Promise.all(ports.map(ask))).toEqual(ports.map(port => [port, 'TimeoutError']))
}

async function checkSecrets({ site, operator }: Story): Promise<void> {
  const machine = site.machines[1]!
  const [, secret] = /:([^:@]*)@/.exec(operator.savedLine('CONCLAVE_CONNECT'))!
  const [, token] = /=(.*)/.exec(operator.savedLine('CONCLAVE_JOIN_TOKEN'))!
  const files = '/proc/[0-9]*/cmdline /etc/systemd/system/conclave*/* /etc/conclave-*.env'
  const visible = (await machine.try(`cat ${files}`, 'app')).stdout + (await machine.run('journalctl'))
  expect(visible).toContain('--trust-proxy')
  for (const text of [secret, token]) expect(visible).not.toContain(text)
  expect(readFileSync(machine.pathOf('/etc/conclave-shop.env'), 'utf8')).toContain(secret)
}

async function upgrade({ site, operator, ledger }: Story): Promise<void> {
  const answers = await withoutFailure(site, 1, async () => {
    for (const host of MACHINES) {
      const pids = async () => (await site.machines[host]!.run('pgrep "node|java|conclave"')).match(/\d+/g)!
      const before = await pids()
      await operator.untilRedundant()
      await operator.follow(host, guide('npm install -g'))
      await operator.follow(host, guide('hub join', '--restore'))
      await operator.follow(host, guide('conclave up'))
      expect((await pids()).filter(pid => before.includes(pid))).toEqual([])
    }
    await onEach(host => operator.installRelease(host, 'v2', SECOND_APP))
    await operator.follow(1, guide('conclave restart'))
  })
  expect(versionsIn(answers)).toEqual(['version 1', 'version 2'])
  expect(ledger.failures).toEqual([])
}

/** The link keeps naming the broken release, so the later reboots also prove that the agents pin the good release. */
async function deployBrokenRelease({ site, operator }: Story): Promise<void> {
  const answers = await withoutFailure(site, 1, async () => {
    await onEach(host => operator.installRelease(host, 'v3', APP.replace('connectCluster({', 'conect({')))
    const restart = await operator.try(1, guide('conclave restart'))
    expect(restart).toMatchObject({ code: 1, stderr: expect.stringContaining('6 replicas run v2') })
  })
  expect(versionsIn(answers)).toEqual(['version 2'])
}

async function loseEachMachine(story: Story): Promise<void> {
  const { site, operator, ledger } = story
  for (const host of MACHINES) {
    await lose(story, host)
    const answers = await withoutFailure(site, othersThan(host)[0]!, async () => {
      await site.switchOn(host)
      await operator.untilRedundant()
      await operator.untilReplicasOn(MACHINES)
    })
    expect(versionsIn(answers)).toEqual(['version 2'])
    await site.machines[host]!.run('systemctl is-active haproxy; nft list table inet conclave')
  }
  await ledger.expectComplete()
}

/** Cuts a machine's power, and waits until the other two have taken over. */
async function lose({ site, operator, ledger }: Story, host: number): Promise<void> {
  const others = othersThan(host)
  const traffic = site.traffic(others[0]!, RATES)
  await traffic.next(2, SEARCH)
  await site.switchOff(host)
  await operator.untilReplicasOn(others)
  await untilServing(traffic)
  await ledger.untilProgress()
  expect((await operator.try(others[0]!, guide('conclave status'))).stdout).toContain('may not survive')
  const answers = await traffic.stop()
  const longestMs = Math.max(...answers.map(({ sentAtMs, answeredAtMs }) => answeredAtMs - sentAtMs))
  const failures = JSON.stringify(failuresIn(answers))
  report(
    `Without ${nameOf(host)}, the slowest of ${answers.length} requests took ${longestMs} ms. Failures: ${failures}`,
  )
}

async function replaceMachine(story: Story): Promise<void> {
  const { site, operator } = story
  await lose(story, 0)
  await withoutFailure(site, 1, async () => {
    await site.replace(0)
    await operator.prepare(0)
    await operator.joinHub(0)
    await operator.untilRedundant()
    await operator.startService(0, 'v2', SECOND_APP)
    await operator.addBalancer(0)
    await operator.follow(0, guide('rsync'))
    for (const host of othersThan(0)) await operator.follow(host, guide('reload haproxy'))
    await operator.untilReplicasOn(MACHINES)
  })
}

async function loseTwoMachines(story: Story): Promise<void> {
  const { site, operator, ledger } = story
  // The quorum needs the replacement here, which proves its redundancy.
  await lose(story, 1)
  const traffic = site.traffic(2, RATES)
  await traffic.next(2, SEARCH)
  const replicas = await operator.follow(2, 'conclave services list shop --connect "$CONCLAVE_OPERATOR"')
  const survivors = [...new Set(replicas.match(/10\.9\.0\.3:\d+/g))]
  await site.switchOff(0)
  const askEach = survivors.map(address => `curl -si -X POST ${address}/gather/tea`).join('\n')
  await eventually(
    async () =>
      expect((await site.machines[2]!.run(askEach)).match(/^conclave-not-leader/gm)).toHaveLength(3),
    SLOWLY,
  )
  const status = await operator.try(2, guide('conclave status'))
  expect(status).toMatchObject({ code: 1, stderr: expect.stringContaining('quorum') })
  await untilServing(traffic, ['/version'])

  await site.switchOn(1)
  await untilServing(traffic)
  await site.switchOn(0)
  await operator.untilRedundant()
  await operator.untilReplicasOn(MACHINES)
  await traffic.stop()
  await ledger.expectComplete()
}

/** One machine shuts down gracefully, and boots first with outdated data. The other two lose power. */
async function rebootAll({ site, operator, ledger }: Story): Promise<void> {
  // The restore needs a recent backup.
  for (const host of MACHINES)
    appendFileSync(site.machines[host]!.pathOf('/etc/conclave-hub.env'), 'CONCLAVE_HUB_BACKUP_EVERY=15s\n')
  const traffic = site.traffic(1, RATES)
  await site.machines[2]!.halt()
  await ledger.untilProgress()
  await onEach(host => site.switchOff(host))
  for (const host of [2, 1, 0]) {
    await site.switchOn(host)
    await eventually(
      async () => (await site.machines[host]!.try('curl -f 127.0.0.1:7000/livez')).code === 0,
      SLOWLY,
    )
  }
  await operator.untilRedundant()
  await operator.untilReplicasOn(MACHINES)
  await untilServing(traffic)
  await traffic.stop()
  await ledger.expectComplete()
}

async function loseAllDisks({ site, operator, ledger }: Story): Promise<void> {
  const term = async () => BigInt(/"term":"(\d+)/.exec(await operator.follow(2, guide('curl')))![1]!)
  await ledger.untilProgress()
  const saved = ledger.acknowledged
  // A backup's name starts with its time, in whole seconds.
  const earliest = new Date(Date.now() + 1_000).toISOString().replaceAll(':', '')
  const copies = site.machines[BACKUP_SERVER]!.pathOf('/root/shop')
  const backup = await eventually(async () => {
    await onEach(host => operator.follow(host, guide('rsync')))
    return readdirSync(copies).find(name => name.endsWith('.backup') && name > earliest) ?? false
  }, SLOWLY)
  // The backup does not know the last term.
  const savedTerm = await term()
  await onEach(host => site.machines[host]!.run('systemctl restart conclave-program@shop'))
  const lastTerm = await eventually(term, SLOWLY)
  expect(lastTerm).toBeGreaterThan(savedTerm)

  await onEach(host => site.switchOff(host))
  for (const host of MACHINES) await site.replace(host, `10.9.0.${21 + host}`)
  await onEach(host => operator.prepare(host))
  copyFileSync(`${copies}/${backup}`, site.machines[0]!.pathOf('/root/shop.backup'))
  await operator.joinHub(0, guide('--restore'))
  await Promise.all([1, 2].map(host => operator.joinHub(host)))
  await operator.untilRedundant()
  await onEach(host => operator.startService(host, 'v2', SECOND_APP))
  await operator.follow(1, guide('conclave scale'))
  await onEach(host => operator.addBalancer(host))
  await withoutFailure(site, 1, () => operator.untilReplicasOn(MACHINES))
  expect(await term()).toBeGreaterThan(lastTerm)
  await ledger.expectComplete(saved)
}

/** Sends steady requests through a machine's balancer during `action`, and returns their answers. */
async function withoutFailure(site: Site, host: number, action: () => Promise<void>): Promise<Answer[]> {
  const traffic = site.traffic(host, RATES)
  await traffic.next(2, SEARCH)
  await action()
  await traffic.next(6, SEARCH)
  const answers = await traffic.stop()
  expect(answers.filter(({ status }) => status !== 200)).toEqual([])
  return answers
}

/** Waits until a stretch of requests on each path succeeds. Requests from the outage may still be open. */
async function untilServing(traffic: Traffic, paths: readonly string[] = Object.keys(RATES)): Promise<void> {
  const stretch = async (path: string) => expect(failuresIn(await traffic.next(6, path))).toEqual({})
  await eventually(() => Promise.all(paths.map(stretch)), SLOWLY)
}

function onEach<T>(action: (host: number) => Promise<T>): Promise<T[]> {
  return Promise.all(MACHINES.map(action))
}

function othersThan(host: number): number[] {
  return MACHINES.filter(other => other !== host)
}

function versionsIn(answers: readonly Answer[]): string[] {
  return [...new Set(answers.filter(({ path }) => path === '/version').map(({ body }) => body))]
}

function report(line: string): void {
  process.stderr.write(`${line}\n`)
}
