import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePort, killAtExit, temporaryFolder, TestProcess } from '@conclave/testing'
import { THIS_BUILD } from '../cluster/builds.ts'
import { inCache, installLibraries } from '../queues/harness/install.ts'
import { providedProgram } from './provided-program.ts'
import { APP, Site } from './site.ts'

export const COPIES = 3
/** These turn off both version checks, and the link to pm2's service. */
export const PM2_OFFLINE = {
  PM2_DISCRETE_MODE: 'true',
  PM2_DISABLE_VERSION_CHECK: 'true',
  PM2_NO_INTERACTION: 'true',
}
const run = promisify(execFile)

/** Copies of the application behind one port. */
export interface Front {
  readonly name: string
  readonly port: number
  /** The process that accepts the connections. */
  readonly pid: number
  readonly site?: Site
  readonly restart?: () => Promise<unknown>
  /** A restart that judges the release by its traffic. */
  readonly bake?: () => Promise<unknown>
  close(): Promise<unknown>
}

export async function startConclave(connect: string): Promise<Front> {
  const [port, site] = [await freePort(), new Site()]
  const bin = join(THIS_BUILD, 'packages/conclave/bin/conclave.js')
  const shared = ['--connect', connect, '--name', 'web']
  const options = `-n ${COPIES} --listen ${port} --check http://127.0.0.1:$PORT/`.split(' ')
  const up = new TestProcess(
    process.execPath,
    [bin, 'up', ...shared, ...options, '--', process.execPath, 'app.cjs'],
    { cwd: site.current, env: { PWD: site.current, XDG_DATA_HOME: site.pathOf('data') } },
  )
  return {
    name: 'Conclave',
    port,
    pid: up.pid,
    site,
    restart: () => run(process.execPath, [bin, 'restart', ...shared]),
    bake: () => run(process.execPath, [bin, 'restart', ...shared, '--bake', '2m']),
    close: () => up.terminate(60_000).then(() => site.remove()),
  }
}

export async function startPm2(): Promise<Front> {
  installLibraries('program-peers', 'bench/programs/peers/package.json')
  const [port, site] = [await freePort(), new Site()]
  const home = site.pathOf('pm2')
  const env = { ...process.env, ...PM2_OFFLINE, PM2_HOME: home, PORT: String(port) }
  const pm2 = (...args: string[]): Promise<unknown> =>
    run(process.execPath, [inCache('program-peers', 'node_modules/pm2/bin/pm2'), ...args], { env })
  await pm2('start', join(site.current, 'app.cjs'), '--name', 'web', '-i', String(COPIES))
  const pid = Number(readFileSync(join(home, 'pm2.pid'), 'utf8'))
  killAtExit(pid)
  return {
    name: 'pm2',
    port,
    pid,
    site,
    restart: () => pm2('reload', 'web'),
    close: () => pm2('kill').then(() => site.remove()),
  }
}

export function startBareProxy(): Promise<Front> {
  return startProxy('bare proxy', (port, replicaPorts) =>
    startNode([join(THIS_BUILD, 'bench/programs/bare-proxy.cjs'), ...replicaPorts.map(String)], port),
  )
}

/** HAProxy gets one thread and the same balancing as Conclave's port. */
export async function startHaproxy(): Promise<Front> {
  const haproxy = providedProgram('haproxy')
  const folder = temporaryFolder()
  const front = await startProxy('HAProxy', (port, replicaPorts) => {
    const config = join(folder.path, 'haproxy.cfg')
    const lines = [
      'global',
      'nbthread 1',
      'maxconn 400',
      'listen web',
      'mode http',
      `bind 127.0.0.1:${port}`,
      'balance leastconn',
      'http-reuse always',
      'option forwardfor',
      ...['connect', 'client', 'server'].map(side => `timeout ${side} 60s`),
      ...replicaPorts.map(each => `server replica${each} 127.0.0.1:${each}`),
    ]
    writeFileSync(config, `${lines.join('\n')}\n`)
    return new TestProcess(haproxy, ['-db', '-f', config])
  })
  return { ...front, close: () => front.close().then(() => folder.remove()) }
}

function startNode(args: readonly string[], port: number): TestProcess {
  return new TestProcess(process.execPath, args, { env: { PORT: String(port) } })
}

/** Starts unsupervised replicas behind a proxy. */
async function startProxy(
  name: string,
  start: (port: number, replicaPorts: readonly number[]) => TestProcess,
): Promise<Front> {
  const port = await freePort()
  const replicaPorts = await Promise.all(Array.from({ length: COPIES }, () => freePort()))
  const proxy = start(port, replicaPorts)
  const processes = [proxy, ...replicaPorts.map(each => startNode([APP], each))]
  return { name, port, pid: proxy.pid, close: () => Promise.all(processes.map(each => each.kill())) }
}
