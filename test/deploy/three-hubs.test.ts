import { readFileSync, rmSync } from 'node:fs'
import { eventually, type TestProcess } from '@conclave/testing'
import { expect, test } from 'vitest'
import { blockOf } from './support/guides.ts'
import { HubSite, printed } from './support/hub-site.ts'
import { MemoryCap } from './support/memory-cap.ts'

const HUBS = ['hub1', 'hub2', 'hub3']
const PATIENCE = { timeoutMs: 180_000, everyMs: 250 }
const ASK_SERVER = `node -e 'const socket = net.connect(7014, "127.0.0.1"); socket.on("error", () => {}).pipe(process.stdout); socket.write("srvr")'`

test(
  'three hubs - the guide leads to a cluster that survives each lost host, a replacement and a new secret',
  { tags: ['root', 'apache-zookeeper'], timeout: 900_000 },
  async ({ onTestFailed, onTestFinished }) => {
    const caps = HUBS.map(hub => new MemoryCap(hub, 2 ** 31))
    for (const cap of caps) onTestFinished(() => cap[Symbol.asyncDispose]())
    await using site = new HubSite([...HUBS, 'web', 'queue.internal'])
    onTestFailed(() => void process.stderr.write(site.logs))
    const command = blockOf('high-availability', 'hub --data /data --peers')
    const made = await site.run('hub2', blockOf('high-availability', 'hub init --data'))
    const {
      CONCLAVE_CONNECT,
      CONCLAVE_HUB_SECRET: first,
      ...presets
    } = Object.fromEntries([...made.matchAll(/^(\w+)=(.*)/gm)].map(match => match.slice(1)))
    const second = await site.run('web', blockOf('high-availability', 'openssl'))
    const running = new Map<string, TestProcess>()
    const pidsOn = (hub: string) => site.hosts.processesOn(HUBS.indexOf(hub))
    const start = async (hub: string, secret = first) => {
      // A sandbox does not show its control group.
      const env = { ...presets, HOME: '/', CONCLAVE_HUB_SECRET: secret, CONCLAVE_HUB_MEMORY: '2GB' }
      const program = site.shell(hub, `echo begun; exec ${command}`, env)
      running.set(hub, program)
      await printed(program, 'begun')
      caps[HUBS.indexOf(hub)]!.add(pidsOn(hub))
      await printed(program, 'The hub serves', PATIENCE)
      await untilReady(hub)
    }
    const untilReady = (hub: string) =>
      eventually(
        async () => (await site.request('web', `http://${site.addressOf(hub)}:7000/readyz`)).status === 200,
        PATIENCE,
      )
    const restart = async (hub: string, secret?: string) => {
      const isHub = (pid: number) => /^NSpid:.*\s1$/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'))
      process.kill(pidsOn(hub).find(isHub)!, 'SIGTERM')
      expect((await running.get(hub)!.ended).code).toBe(0)
      await start(hub, secret)
    }

    await Promise.all(HUBS.map(hub => start(hub)))
    await printed(site.shell('queue', 'exec node /app/balancer.js'), 'ready')
    const web = await site.startApplication('web', { CONCLAVE_CONNECT }, 'steady-application.js')
    // Each connection awaits each result in turn, so its progress shows that nothing is lost.
    const untilProgress = async () => {
      const before = await web.ask('progress')
      await eventually(
        async () => !web.isRunning || (await web.ask('progress')).every((count, i) => count > before[i] + 1),
        PATIENCE,
      )
      expect(web.isRunning, web.stderr).toBe(true)
    }

    let both: string
    for (; ; await restart(both)) {
      both = await eventually(async () => /hub\d/.exec(await web.ask('leader'))?.[0], PATIENCE)
      if ((await site.run(both, ASK_SERVER)).includes('Mode: leader')) break
    }
    for (const hub of new Set([both, ...HUBS])) {
      await untilProgress()
      site.hosts.disconnect(HUBS.indexOf(hub))
      await untilProgress()
      await printed(running.get(hub)!, 'reaches no majority')
      site.hosts.connect(HUBS.indexOf(hub))
      await untilReady(hub)
    }

    site.kill('hub2')
    await running.get('hub2')!.ended
    rmSync(site.volume('hub2/data'), { recursive: true })
    await untilProgress()
    await start('hub2')

    for (const secret of [`${second},${first}`, second]) for (const hub of HUBS) await restart(hub, secret)
    await untilProgress()
    for (const secret of [first, second])
      for (const { stderr } of running.values()) expect(stderr).not.toContain(secret)
  },
)
