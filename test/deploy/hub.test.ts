import { readdirSync } from 'node:fs'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { readText } from '../architecture/repository.ts'
import { Firewall } from '../cluster/node/faults/support/firewall.ts'
import { blockOf } from './support/guides.ts'
import { HubSite, printed, variablesOf } from './support/hub-site.ts'

/** In any case, the killed hub stays away until the locks have ended. */
const ABSENCE_MS = 1_000 * Number(process.env['CONCLAVE_ABSENCE_SECONDS'] ?? 0)
/** `queue.internal` is the proxy. */
const HOSTS = ['hub', 'web', 'worker', 'nodes', 'queue.internal', 'wall']
const [HUB, WEB, WORKER, NODES, WALL] = [0, 1, 2, 3, 5]
const ONCE = { attempts: 1, orderKey: 'customer' }
const UNDISTURBED = { attempt: 1, isAborted: false }
const SLOWLY = { everyMs: 200 }

type Scene = Awaited<ReturnType<typeof install>>

test(
  'hub - the guides lead to a cluster that works behind firewalls, and survives its faults',
  { tags: ['root'], timeout: 300_000 + ABSENCE_MS },
  async ({ onTestFailed }) => {
    await using site = new HubSite(HOSTS)
    onTestFailed(() => void process.stderr.write(site.logs))
    const scene = await install(site)
    await useQueues(scene)
    await useNodes(scene)
    await useRecipes(scene)
    await cutNetwork(scene)
    await killHub(scene)
    await revokeSecret(scene)
    await loseDisk(scene)
    await replaceKey(scene)
    for (const { stdout, stderr } of [...scene.hubs, scene.web, scene.worker])
      for (const secret of ['conclave_', scene.hubEnv['CONCLAVE_HUB_KEY']])
        expect(stdout + stderr).not.toContain(secret)
  },
)

test(
  "hub - a killed worker's ordinary task moves, while its ordered task waits for the timeout",
  { tags: ['root'] },
  async ({ onTestFailed }) => {
    await using site = new HubSite(['hub', 'web', 'worker'])
    onTestFailed(() => void process.stderr.write(site.logs))
    await site.startHub('conclave hub --data /data --host 0.0.0.0 --worker-timeout 1h', {})
    const url = await site.run('hub', 'conclave hub secrets add app --data /data --address hub:1')
    const env = { CONCLAVE_CONNECT: `${url}&also=hub:7000` }
    const [web, worker] = await Promise.all([
      site.startApplication('web', env),
      site.startApplication('worker', env),
    ])
    await worker.ask('work')
    await web.ask('add', 'hold', 'ordered', { orderKey: 'customer' })
    await web.ask('add', 'hold', 'ordinary')
    await Promise.all([printed(worker, 'began ordered'), printed(worker, 'began ordinary')])
    site.kill('worker')
    await web.ask('work')
    await printed(web, 'began ordinary')
    await web.ask('finish', 'ordinary')
    expect(await web.ask('result', 'ordinary')).toMatchObject({ attempt: 2 })
    expect(web.stdout).not.toContain('began ordered')
  },
)

function lineOf(guide: string, text: string): string {
  return blockOf(guide, text)
    .split('\n')
    .find(line => line.includes(text))!
}

/** The test stands in for systemd, and `/home` for the read-only `/etc`. */
async function install(site: HubSite) {
  const unit = readText('deploy/hub/conclave-hub.service')
  const { ExecStart, KillMode } = variablesOf(unit)
  // The tests signal only the hub, as systemd does in this mode.
  expect(KillMode).toBe('mixed')
  const [init] = /conclave hub init.*(?= --systemd)/.exec(blockOf('production', '--systemd', '--restore'))!
  await site.run('hub', `${init} | tee secrets.env | grep ^CONCLAVE_HUB_ >hub.env`)
  const hubEnv = { ...variablesOf(unit, 'Environment='), ...site.variablesIn('hub.env') }
  // The second port shows whether the firewall works.
  hubEnv['CONCLAVE_HUB_DASHBOARD_HOST'] = '0.0.0.0'
  const { CONCLAVE_CONNECT = '', CONCLAVE_OPERATOR = '' } = site.variablesIn('secrets.env')
  const hubs = [await site.startHub(ExecStart!, hubEnv)]
  const proxy = site.shell('queue', 'exec node /app/idle-proxy.js')
  await printed(proxy, 'ready')

  const token = `Authorization: Bearer ${new URL(CONCLAVE_OPERATOR).password}`
  const metrics = (...flags: string[]) =>
    site.request('queue', `http://${site.addressOf('hub')}:7001/api/v1/metrics`, '-H', token, ...flags)
  expect((await metrics()).status).toBe(200)
  const firewall = new Firewall(site.hosts, [HUB, WEB, WORKER, NODES], WALL)
  // For calls, the hub connects to itself.
  site.hosts.ip(HUB, 'rule add priority 0 to 127.0.0.1 lookup local')
  for (const ports of ['1-6999', '7001-65534']) {
    firewall.dropFromPorts(HUB, ports)
    // This also drops the answer to any inbound connection.
    for (const host of [WEB, WORKER, NODES]) firewall.dropToPorts(host, ports)
  }
  expect((await metrics('--max-time', '0.5')).status).toBe(0)

  const operate = (text: string, url = CONCLAVE_OPERATOR) =>
    site.run('web', lineOf('hub', text), { CONCLAVE_OPERATOR: url })
  const appEnv = { CONCLAVE_CONNECT }
  const billingEnv = { CONCLAVE_CONNECT: await operate('secrets add') }
  const [web, worker] = await Promise.all([
    site.startApplication('web', appEnv),
    site.startApplication('worker', billingEnv),
  ])
  const restart = async (command = ExecStart!) => void hubs.push(await site.startHub(command, hubEnv))
  return {
    site,
    firewall,
    proxy,
    hubs,
    web,
    worker,
    hubEnv,
    appEnv,
    billingEnv,
    operatorUrl: CONCLAVE_OPERATOR,
    operate,
    restart,
  }
}

async function useQueues({ web, worker }: Scene): Promise<void> {
  await web.ask('add', 'order', 'book')
  await web.ask('add', 'order', 'mistake')
  expect([await web.ask('cancel', 'mistake'), await web.ask('count', 'waiting')]).toEqual([true, 1])
  await worker.ask('work')
  await web.ask('send', 'book', 'paid', 42)
  expect(await web.ask('result', 'book')).toEqual(['book', 'packed', 42])
  expect(await web.ask('echoLarge', 2_000_000)).toBe(true)
  await web.ask('schedule')
  await printed(worker, 'tick')
  await web.ask('unschedule')
}

async function useNodes({ site, web, appEnv }: Scene): Promise<void> {
  const start = (command: string) =>
    site.shell('nodes', `exec conclave ${command} --slots 1 --tasks /app/tasks.js`, appEnv)
  start('join')
  await printed(start('up --nodes 1'), 'conclave status --connect "$CONCLAVE_CONNECT"')
  await eventually(async () => (await web.ask('nodes')) === 3, SLOWLY)
  expect(await web.ask('job', [1, 2, 1_000_000])).toEqual([1, 2, 1_000_000])
  expect(await web.ask('call', 'length', 'four')).toBe(4)
}

async function useRecipes({ site, web, worker, appEnv }: Scene): Promise<void> {
  await site.run('web', 'conclave config set shop limit=3', appEnv)
  expect(await worker.ask('config')).toEqual({ limit: 3 })
  await worker.ask('register')
  expect(await web.ask('discover')).toEqual(['worker'])
}

/** The worker loses its lock, its office and its registration, but keeps its task. */
async function cutNetwork({ site, firewall, proxy, web, worker }: Scene): Promise<void> {
  const token = BigInt(await worker.ask('lock', '/cut'))
  await worker.ask('campaign')
  await web.ask('add', 'hold', 'cut', ONCE)
  await printed(worker, 'began cut')
  const heal = firewall.dropOutgoing(WORKER)
  expect(BigInt(await web.ask('lock', '/cut'))).toBeGreaterThan(token)
  expect(worker.stdout).toContain('lost /cut')
  await web.ask('campaign')
  expect(await web.ask('discover')).toEqual([])
  await printed(proxy, `dropped ${site.addressOf('worker')}`)
  expect(proxy.stdout).not.toContain(site.addressOf('nodes'))
  heal()
  await worker.ask('finish', 'cut')
  expect(await web.ask('result', 'cut')).toEqual(UNDISTURBED)
  await eventually(async () => (await web.ask('discover')).length === 1, SLOWLY)
}

/** One handler ends while the hub is away, and another one after its return. */
async function killHub({ site, web, worker, restart }: Scene): Promise<void> {
  const token = BigInt(await web.ask('lock', '/kill'))
  await web.ask('add', 'hold', 'short', { attempts: 1 })
  await web.ask('add', 'hold', 'long', ONCE)
  await Promise.all([printed(worker, 'began short'), printed(worker, 'began long')])
  site.kill('hub')
  const backAtMs = performance.now() + ABSENCE_MS
  const names = ['a', 'b', 'c']
  const comeBack = async (): Promise<void> => {
    await printed(web, 'lost /kill')
    await worker.ask('finish', 'short')
    await eventually(() => performance.now() >= backAtMs, { ...SLOWLY, timeoutMs: Infinity })
    await restart()
  }
  const [short, length, dead] = await Promise.all([
    web.ask('result', 'short'),
    web.ask('call', 'length', 'four'),
    web.ask('count', 'dead'),
    ...names.map(name => web.ask('add', 'note', name, ONCE)),
    comeBack(),
  ])
  expect([short, length, dead]).toEqual([UNDISTURBED, 4, 0])
  expect(BigInt(await worker.ask('lock', '/kill'))).toBeGreaterThan(token)
  expect(await web.ask('job', [3])).toEqual([3])
  expect(worker.stdout).not.toContain('noted')
  await worker.ask('finish', 'long')
  expect(await web.ask('result', 'long')).toEqual(UNDISTURBED)
  for (const name of names) await web.ask('result', name)
  expect(worker.stdout.match(/(?<=^(began|noted) ).*/gm)!.toSorted()).toEqual([
    ...names,
    'cut',
    'long',
    'short',
  ])
}

async function revokeSecret({ site, web, worker, billingEnv, operate }: Scene): Promise<void> {
  await operate('secrets revoke')
  await printed(worker, 'worker ended: AUTH_FAILED')
  await printed(worker, 'lost /kill')
  await expect(worker.ask('add', 'echo', 'refused')).rejects.toThrow('revoked')
  await printed(site.shell('worker', 'conclave status', billingEnv), 'revoked')
  await web.ask('add', 'echo', 'saved')
}

async function loseDisk({ site, web, hubs, operate, restart }: Scene): Promise<void> {
  expect(readdirSync(site.volume('hub/var/lib/conclave/backups'))).toEqual([
    expect.stringMatching(/\.backup$/),
  ])
  await operate('conclave backup')
  site.kill('hub')
  await hubs.at(-1)!.ended
  await site.run('hub', 'rm -r /var/lib/conclave/data')
  await restart(lineOf('hub', '--restore'))
  await web.ask('work')
  expect(await web.ask('result', 'saved')).toBe('saved')
  expect(await web.ask('job', [4])).toEqual([4])
  await web.ask('lock', '/restored')
}

async function replaceKey({ site, appEnv, operatorUrl, operate }: Scene): Promise<void> {
  const urlWith = (pins: string): string => operatorUrl.replace(/key=.*/, `key=${pins}`)
  const pin = await operate('key rotate', urlWith(await operate('key prepare')))
  expect((await operate('secrets list', urlWith(pin))).match(/^(app|operator|billing)\b/gm)).toEqual([
    'app',
    'operator',
  ])
  await printed(site.shell('web', 'conclave status', appEnv), 'has another key')
}
