// Follows docs/guides/three-machines.md word for word. Each machine is a container with Debian's systemd, nftables and HAProxy.
// @module-tag root
// @module-tag debian-server

import { appendFileSync, cpSync, readFileSync, realpathSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { readText } from '../architecture/repository.ts'
import { addressOf, Hosts } from '../cluster/support/hosts.ts'
import { Project } from '../install/project.ts'
import { failuresIn, Traffic, type Answer } from './support/fleet.ts'
import { blockOf, shell } from './support/guides.ts'
import { SystemdMachine } from './support/systemd-machine.ts'

const GUIDE = readText('docs/guides/three-machines.md')
const COMMANDS = [...GUIDE.matchAll(/^```sh\n(.*?)\n```$/gms)].flatMap(([, block]) => block!.split('\n'))
const APP = blockOf('own-service', '// app.ts')
const EXAMPLE = JSON.parse(readText('examples/shop/package.json'))
/** The quick start has installed Conclave from a clone, which the machines lack. */
const MANIFEST = JSON.stringify({
  name: 'shop',
  type: 'module',
  dependencies: { ...EXAMPLE.dependencies, conclave: 'git+file:///home/ada/conclave' },
})
const TRAFFIC = fileURLToPath(new URL('support/fleet-traffic.js', import.meta.url))
const SLOWLY = { everyMs: 2_000, timeoutMs: 240_000 }
/** The host of the users, which the firewall does not trust. */
const OUTSIDE = 3
const SEARCH = '/search/tea'

const guide = (text: string): string => blockOf('three-machines', text)
const bodiesOf = (answers: readonly Answer[]) => [...new Set(answers.map(({ body }) => body))]

/** The three machines as the guide finds them, and their users. */
class Site implements AsyncDisposable {
  readonly hosts = new Hosts(OUTSIDE + 1)
  readonly project = new Project()
  readonly machines = [0, 1, 2].map(
    host =>
      new SystemdMachine(this.project.beside(`host-${host + 1}`), {
        image: 'debian-server',
        hostName: `host-${host + 1}`,
        network: this.hosts.namespaceFileOf(host),
      }),
  )
  /** The lines that the reader has pasted into each machine's shell. */
  readonly pasted = ['', '', '']
  readonly followed = new Set<string>()

  async boot(): Promise<void> {
    const { project } = this
    const tarball = await project.pack('--no-parts')
    // The machines have no internet, so their npm gets a warm cache.
    const cache = project.beside('npm-cache')
    project.write({ 'package.json': MANIFEST })
    await project.install('--cache', cache, tarball)
    await project.install('--cache', cache, '--global', '--prefix', project.beside('global'), tarball)
    const registry = await shell('npm config get registry')
    const npm = dirname(dirname(realpathSync((await shell('command -v npm')).trim())))
    const prepare = async (machine: SystemdMachine): Promise<void> => {
      cpSync(tarball, machine.pathOf(`/root/${basename(tarball)}`))
      cpSync(cache, machine.pathOf('/root/.npm'), { recursive: true })
      cpSync(npm, machine.pathOf('/usr/local/lib/node_modules/npm'), { recursive: true })
      machine.write({ '/root/.npmrc': `offline=true\naudit=false\nregistry=${registry}` })
      await machine.boot()
      // The install scripts of the packages would do this.
      await machine.run(`ln -s ../lib/node_modules/npm/bin/npm-cli.js /usr/local/bin/npm
        useradd --system --user-group haproxy
        systemd-tmpfiles --create haproxy.conf
        systemctl enable --now haproxy`)
    }
    await Promise.all(this.machines.map(prepare))
  }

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

  /** Steady requests from outside, through the balancer of host-2. */
  traffic(): Traffic {
    const rates = JSON.stringify({ [SEARCH]: 4, '/version': 6 })
    return new Traffic(
      this.hosts.start(OUTSIDE, [process.execPath, TRAFFIC, `http://${addressOf(1)}`, rates]),
    )
  }

  /** Resolves with the status of a request from outside, or `TimeoutError` if the firewall drops it. */
  async askFromOutside(url: string, method = 'GET'): Promise<string> {
    const script = `fetch('${url}', { method: '${method}', signal: AbortSignal.timeout(5000) }).then(({ status }) => status, ({ name }) => name).then(console.log)`
    return this.hosts.start(OUTSIDE, [process.execPath, '-e', script]).line(line => line)
  }

  /** The cable goes first, so that no peer sees a connection close. */
  async switchOff(host: number): Promise<void> {
    this.hosts.disconnect(host)
    await this.machines[host]!.switchOff()
  }

  async switchOn(host: number): Promise<void> {
    this.hosts.connect(host)
    await this.machines[host]!.boot()
  }

  async logs(): Promise<string> {
    const journals = this.machines.map(machine => machine.try('journalctl -n 60 -u "conclave*" --no-pager'))
    return (await Promise.all(journals)).map(({ stdout }) => stdout).join('\n')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const pid of this.hosts.processesOn(OUTSIDE)) process.kill(pid, 'SIGKILL')
    await Promise.all(this.machines.map(machine => machine.switchOff()))
    this.hosts[Symbol.dispose]()
    await this.project[Symbol.asyncDispose]()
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
  const traffic = site.traffic()
  expect(bodiesOf(await traffic.next(12, '/version'))).toEqual(['version 1'])
  await site.installRelease('v2', APP.replace('version 1', 'version 2'))
  await site.follow(1, guide('conclave restart'))
  expect(failuresIn(await traffic.stop())).toEqual({})

  const later = site.traffic()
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
  const during = site.traffic()
  await during.next(4, SEARCH)
  await site.switchOff(2)
  await site.untilReplicas({ 'host-1': 3, 'host-2': 3 })
  expect(await site.follow(1, guide('conclave status'))).toMatch(/shop {2}6 of 6 ready/)
  await untilServing(during, [SEARCH, '/version'])

  const after = site.traffic()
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
  const during = site.traffic()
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
