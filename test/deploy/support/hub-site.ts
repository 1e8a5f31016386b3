import { once } from 'node:events'
import { copyFileSync, readFileSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { text as textOf } from 'node:stream/consumers'
import { eventually, type TestProcess } from '@conclave/testing'
import { expect } from 'vitest'
import { QUICK_JAVA } from '../../../bench/support/three-hubs.ts'
import { Sandboxes } from './sandboxes.ts'

export type Variables = Record<string, string>

/** Hosts for a hub and its applications. Each program has its own pids, so none can prove the death of another. */
export class HubSite extends Sandboxes {
  constructor(names: readonly string[]) {
    super(names)
    for (const file of ['hub-application.js', 'idle-proxy.js', 'steady-application.js', 'balancer.js'])
      copyFileSync(new URL(file, import.meta.url), join(this.volume('app'), file))
  }

  /** The script begins in `/home`, which all hosts share. */
  shell(host: string, script: string, env: Variables = {}): TestProcess {
    const own = ['/tmp', '/var/tmp', '/var/lib/conclave', '/data', '/backups']
    const mounts = [
      { source: this.volume('home'), target: '/home', isWritable: true },
      ...own.map(target => ({ source: this.volume(host + target), target, isWritable: true })),
    ]
    const home = process.env['CONCLAVE_ZOOKEEPER_HOME']
    if (home) mounts.push({ source: home, target: '/zookeeper', isWritable: false })
    const java = { CONCLAVE_ZOOKEEPER_HOME: home ? '/zookeeper' : '', ...QUICK_JAVA }
    const command = ['sh', '-ec', `cd /home; ${script}`]
    return this.start(host, { image: 'node', command, env: { ...java, ...env }, mounts, hasOwnPids: true })
  }

  /** Resolves to the output of a script that must succeed. */
  async run(host: string, script: string, env: Variables = {}): Promise<string> {
    const shell = this.shell(host, script, env)
    expect((await shell.ended).code, `${script}\n${shell.stderr}`).toBe(0)
    return shell.stdout.trim()
  }

  variablesIn(file: string): Variables {
    return variablesOf(readFileSync(join(this.volume('home'), file), 'utf8'))
  }

  async startHub(command: string, env: Variables): Promise<TestProcess> {
    const hub = this.shell('hub', `exec ${command}`, env)
    await printed(hub, 'The hub serves')
    return hub
  }

  async startApplication(host: string, env: Variables, file = 'hub-application.js') {
    const program = this.shell(host, `exec node /app/${file} ${host}.sock`, env)
    const socketPath = join(this.volume('home'), `${host}.sock`)
    await printed(program, 'ready')
    return Object.assign(program, {
      async ask(...action: unknown[]) {
        const request = get({ socketPath, agent: false, headers: { action: JSON.stringify(action) } })
        const [response] = await once(request, 'response')
        const { value, error } = JSON.parse(await textOf(response))
        if (error !== undefined) throw new Error(error)
        return value
      },
    })
  }
}

/** Reads the lines `NAME=value` that begin with the prefix. */
export function variablesOf(text: string, prefix = ''): Variables {
  const lines = text.matchAll(new RegExp(`^${prefix}(\\w+)=(.*)`, 'gm'))
  return Object.fromEntries([...lines].map(line => line.slice(1)))
}

export async function printed(program: TestProcess, text: string, patience = {}): Promise<void> {
  const output = (): string => program.stdout + program.stderr
  await eventually(() => !program.isRunning || output().includes(text), {
    ...patience,
    what: `the output '${text}'`,
  })
  expect(output()).toContain(text)
}
