import { copyFileSync, cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, TemporaryFolder } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { builtRelease, PREVIOUS_RELEASE, PREVIOUS_VERSION as OLD } from '../../scripts/releases.mjs'
import { readText, root } from '../architecture/repository.ts'
import { blockOf, shell } from './support/guides.ts'
import { HubSite, printed, type Variables } from './support/hub-site.ts'
import { Ledger } from './support/ledger.ts'
import { Machine, NPM } from './support/machine.ts'
import { Sandboxes } from './support/sandboxes.ts'
import { Site } from './support/site.ts'

const SERVERS = ['zk1', 'zk2', 'zk3']
const SLOWLY = { everyMs: 1_000, timeoutMs: 180_000 }

const guide = (text: string): string => blockOf('without-a-hub/README', text)

test(
  "production - the guide's commands lead to a cluster with a backup",
  { tags: ['root', 'apache-zookeeper'] },
  async ({ onTestFailed }) => {
    await using sandboxes = new Sandboxes([...SERVERS, 'node', 'me'])
    onTestFailed(() => void process.stderr.write(sandboxes.logs))
    const writable = (host: string, target: string) => ({
      source: sandboxes.volume(host + target),
      target,
      isWritable: true,
    })
    const home = writable('me', '/home')
    const run = async (script: string): Promise<string> => {
      const prelude = 'cd /home; conclave() { node /app/node_modules/conclave/bin/conclave.js "$@"; }\n'
      const shell = sandboxes.start('me', {
        image: 'node',
        command: ['sh', '-ec', prelude + script],
        env: {},
        mounts: [home, writable('me', '/var/tmp')],
      })
      await shell.ended
      return shell.stdout + shell.stderr
    }
    await run(guide('ensemble init'))

    // The test of secure ensembles runs `install.sh`.
    for (const host of SERVERS) {
      const main = 'java -cp "lib/*" org.apache.zookeeper.server.quorum.QuorumPeerMain /etc/zookeeper/zoo.cfg'
      sandboxes.start(host, {
        image: 'zookeeper',
        command: [
          'sh',
          '-ec',
          `cp /etc/zookeeper/myid /var/lib/zookeeper; exec bash /etc/zookeeper/run-server.sh ${main}`,
        ],
        env: {},
        mounts: [
          { source: join(home.source, 'ensemble', host), target: '/etc/zookeeper' },
          writable(host, '/var/lib/zookeeper'),
          writable(host, '/tmp'),
        ],
      })
    }
    const [, command] = /^ExecStart=\/usr\/bin\/(.*)/m.exec(guide('[Service]'))!
    sandboxes.start('node', {
      image: 'node',
      // This loop stands for `Restart=always`.
      command: ['sh', '-c', `while :; do ${command}; done`],
      env: {},
      mounts: [
        { source: join(home.source, 'ensemble/client'), target: '/etc/conclave/client' },
        writable('node', '/var/tmp'),
      ],
    })
    await eventually(async () => /^leader +node-/m.test(await run(guide('conclave status'))), SLOWLY)

    expect(guide('tokens add')).toBe(blockOf('monitoring', 'tokens add'))
    const [variable] = guide('conclave status').split('\n')
    const output = await run(`${variable}\n${guide('conclave backup')}`)
    expect(output).toContain("Saved cluster 'shop'")
    expect(output).toContain('Checked 3 servers')
    expect(readdirSync(home.source)).toContainEqual(expect.stringMatching(/^shop-\d\d\.backup$/))
  },
)

const { version: NEW } = JSON.parse(readText('package.json'))
const SITES = [['queue.internal'], ['hub1', 'hub2', 'hub3']]
const UNDISTURBED = { attempt: 1, isAborted: false }

const section = (text: string): string => blockOf('production', text)

test(
  'production - a single hub moves to a new machine with nothing but its backup',
  { tags: ['root', 'debian-server', 'maven-repository'], timeout: 600_000 },
  async () => {
    await using site = new Site()
    await site.boot()
    const [old, next, application] = site.machines
    const pointNameAt = (host: number): void => {
      for (const machine of site.machines)
        machine.write({ '/etc/hosts': `${site.addresses[host]} queue.internal\n` })
    }
    pointNameAt(0)
    const credentials = await old!.run(`cd\n${blockOf('production', '--systemd', '--restore')}`)
    const urls = credentials.match(/^CONCLAVE_(CONNECT|OPERATOR)=.*\n/gm)!.join('')
    const ledger = new Ledger(application!)
    await ledger.start(urls)
    const saved = ledger.acknowledged
    await old!.run(`${urls}conclave backup ~/shop.backup --connect "$CONCLAVE_OPERATOR"`)
    copyFileSync(old!.pathOf('/root/shop.backup'), next!.pathOf('/root/shop.backup'))
    await site.switchOff(0)

    await next!.run(`cd\n${section('--restore')}`)
    pointNameAt(1)
    await ledger.expectComplete(saved)
    await next!.run(`cd\n${section('systemctl restart')}`)
    expect(await next!.run(section('journalctl'))).not.toContain('--restore')
    await next!.run(`${urls}conclave hub secrets list --connect "$CONCLAVE_OPERATOR"`)
  },
)

interface Week {
  readonly site: HubSite
  readonly machines: readonly Machine[]
  /** The variables of `secrets.env`. */
  readonly secrets: Variables
}

describe("the operator's week", { tags: ['previous-release'] }, () => {
  const tarballs = new TemporaryFolder()
  let oldClone: string
  beforeAll(async () => {
    oldClone = await builtRelease(PREVIOUS_RELEASE)
    const pack = (cwd: string, flag: string) =>
      shell(`node scripts/pack.mjs ${flag} '${tarballs.path}'`, { cwd, env: NPM })
    await Promise.all([pack(root, '--no-jars'), pack(oldClone, '--no-parts')])
  })
  afterAll(() => tarballs.remove())

  for (const names of SITES)
    test(
      `production - the guide leads through a week of ${names.join(', ')}, from the tarballs`,
      { tags: ['root'], timeout: 900_000 },
      async ({ onTestFailed }) => {
        await using site = new HubSite([...names, 'web', 'laptop'])
        onTestFailed(() => void process.stderr.write(site.logs))
        cpSync(tarballs.path, site.volume('home'), { recursive: true })
        const machines = names.map(name => new Machine(site, name.split('.')[0]!))
        await installOldRelease(machines, oldClone)
        const week = { site, machines, secrets: site.variablesIn('secrets.env') }
        const web = await changeVersion(week, await deploy(week, OLD), NEW)
        await openDashboards(week)
        if (machines.length === 1) {
          await refuseSecondHub(week)
          await runStaging(week, web)
          await readLog(week)
        }
        await changeVersion(week, web, OLD)
      },
    )
})

type Application = Awaited<ReturnType<typeof deploy>>

async function installOldRelease(machines: readonly Machine[], clone: string): Promise<void> {
  const [first] = machines
  const install = `npm install -g ./conclave-${OLD}.tgz\ncp '${clone}/deploy/hub/conclave-hub.service' /etc/systemd/system/`
  for (const machine of machines) await machine.follow(install)
  const isSingle = machines.length === 1
  const where = isSingle ? '--address queue.internal:7000' : '--peers hub1,hub2,hub3'
  await first!.follow(`conclave hub init ${where} >secrets.env`)
  // A sandbox does not show its control group.
  const settings = isSingle
    ? ''
    : 'CONCLAVE_HUB_PEERS=hub1,hub2,hub3 CONCLAVE_HUB_MEMORY=2GB CONCLAVE_STORE_URL=/home/store'
  const start = `(grep ^CONCLAVE_HUB_ secrets.env; printf '%s\\n' ${settings}) >/etc/conclave-hub.env\nsystemctl enable --now conclave-hub`
  await Promise.all(machines.map(machine => machine.follow(start)))
}

async function deploy({ site, secrets }: Week, version: string) {
  const cwd = join(site.volume('home'), 'shop')
  mkdirSync(cwd, { recursive: true })
  writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }')
  copyFileSync(new URL('support/hub-application.js', import.meta.url), join(cwd, 'app.js'))
  await shell(`npm install ../conclave-${version}.tgz; rm -f ../web.sock`, { cwd, env: NPM })
  const web = await site.startApplication(
    'web',
    { CONCLAVE_CONNECT: secrets['CONCLAVE_CONNECT']! },
    '../home/shop/app.js',
  )
  await web.ask('work')
  return web
}

/** A task runs while the hubs change, and a flow waits while the application changes, too. */
async function changeVersion(week: Week, web: Application, version: string): Promise<Application> {
  const [task, flow] = [`task of ${web.pid}`, `flow of ${web.pid}`]
  await web.ask('add', 'order', flow)
  await web.ask('add', 'hold', task, { attempts: 1 })
  await printed(web, `began ${task}`)
  if (version === OLD) {
    const check = onLaptop(week, section('conclave downgrade'))
    expect((await check.ended).code, check.stderr).toBe(0)
  }
  for (const machine of week.machines) {
    await machine.follow(section('systemctl restart').replace(NEW, version))
    expect(await machine.follow('conclave --version')).toBe(`${version}\n`)
    expect(await web.ask('echoLarge', 300_000)).toBe(true)
  }
  await web.ask('finish', task)
  expect(await web.ask('result', task)).toEqual(UNDISTURBED)
  await web.ask('close')
  week.site.kill('web')
  await web.ended
  const next = await deploy(week, version)
  await next.ask('send', flow, 'paid', 42)
  expect(await next.ask('result', flow)).toEqual([flow, 'packed', 42])
  return next
}

/** Starts a command of the application's installation on another machine than the hub's. */
function onLaptop({ site, secrets }: Week, command: string, env: Variables = {}) {
  const PATH = '/home/shop/node_modules/.bin:/node:/usr/bin:/bin'
  return site.shell('laptop', `exec ${command}`, {
    PATH,
    CONCLAVE_OPERATOR: secrets['CONCLAVE_OPERATOR']!,
    ...env,
  })
}

async function operate(week: Week, command: string): Promise<string> {
  const program = onLaptop(week, `${command} --connect "$CONCLAVE_OPERATOR"`)
  expect((await program.ended).code, program.stderr).toBe(0)
  return program.stdout.trim()
}

async function openDashboards(week: Week): Promise<void> {
  const { site } = week
  const own = onLaptop(week, section('dashboard --connect'))
  await printed(own, 'http://')
  const [address] = /http:\/\/[\d.:]+\d/.exec(own.stdout + own.stderr)!
  expect(await site.run('laptop', `curl --fail ${address}/api/v1/queues`)).toContain('"shop"')

  const CONCLAVE_CONNECT = await operate(week, 'conclave hub secrets add viewer --scope read')
  const token = 'a-long-and-random-token-of-the-dashboard'
  await printed(
    onLaptop(week, section('"$PORT"'), { CONCLAVE_CONNECT, CONCLAVE_DASHBOARD_TOKEN: token, PORT: '10000' }),
    'http://',
  )
  const statusOf = async (path: string, ...flags: string[]) =>
    (
      await site.request(
        'web',
        `http://${site.addressOf('laptop')}:10000${path}`,
        '-H',
        'Host: dashboard.example',
        ...flags,
      )
    ).status
  const bearer = ['-H', `Authorization: Bearer ${token}`]
  expect([
    await statusOf(`/?token=${token}`, '--location', '--cookie', ''),
    await statusOf('/api/v1/queues'),
    await statusOf('/api/v1/queues', ...bearer),
    await statusOf('/api/v1/queues/shop/pause', ...bearer, '--json', '{}'),
  ]).toEqual([200, 401, 200, 403])
  site.kill('laptop')
}

async function refuseSecondHub({ site }: Week): Promise<void> {
  for (const [port, advice] of [
    [7001, 'keep two hubs 100 apart'],
    [6999, '--dashboard-port'],
  ] as const) {
    const PATH = Machine.PATH
    await printed(
      site.shell('queue', `conclave hub --data /data --host 0.0.0.0 --port ${port}`, { PATH }),
      advice,
    )
  }
}

/** The guide of 0.8.0 adds a second hub to the same machine with these commands, so they must keep working. */
const ADD_STAGING = String.raw`
(umask 077 && conclave hub init --address queue.internal:7100 | tee staging.env | grep ^CONCLAVE_HUB_ >/etc/conclave-staging.env)
printf 'CONCLAVE_HUB_%s\n' PORT=7100 DATA=/var/lib/conclave/staging BACKUPS=/var/lib/conclave/staging-backups >>/etc/conclave-staging.env
sed s/conclave-hub.env/conclave-staging.env/ /etc/systemd/system/conclave-hub.service >/etc/systemd/system/conclave-staging.service
systemctl enable --now conclave-staging`.trim()

async function runStaging(week: Week, web: Application): Promise<void> {
  await week.machines[0]!.follow(ADD_STAGING)
  const staging = { ...week, secrets: week.site.variablesIn('staging.env') }
  await operate(staging, 'conclave queues add trial echo --input null')
  expect(await operate(staging, 'conclave queues list')).toMatch(/^(?![^]*shop)[^]*trial/)
  expect(await operate(week, 'conclave queues list')).not.toContain('trial')
  expect(await web.ask('echoLarge', 1)).toBe(true)
}

async function readLog(week: Week): Promise<void> {
  const machine = week.machines[0]!
  await machine.follow(
    'echo CONCLAVE_HUB_BAKUPS=/mnt >>/etc/conclave-hub.env\nsystemctl restart conclave-hub',
  )
  await operate(week, 'conclave hub secrets revoke viewer')
  await eventually(async () =>
    /^Audit: .* operator .*revoke.*viewer/m.test(await machine.follow(section('journalctl'))),
  )
  const problems = (await machine.follow(section('journalctl'))).match(/^(Warning|Error):.*/gm)!
  expect(problems).toContainEqual(expect.stringContaining('use CONCLAVE_HUB_BACKUPS'))
  for (const line of problems) expect(line).toMatch(/at \d{4}-[\d-]+T[\d:.]+Z/)

  await machine.follow(
    'echo CONCLAVE_LOG_FORMAT=json >>/etc/conclave-hub.env\nsystemctl restart conclave-hub',
  )
  for (const line of (await machine.follow(section('journalctl'))).match(/.+(?=\n)/g)!)
    expect(JSON.parse(line)).toHaveProperty('time')
}
