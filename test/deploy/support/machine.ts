import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestProcess } from '@conclave/testing'
import { expect } from 'vitest'
import { shell } from './guides.ts'
import { printed, variablesOf, type HubSite } from './hub-site.ts'

/** The variables for npm. See vitest.config.ts for the certificates. */
export const NPM = {
  NODE_EXTRA_CA_CERTS: process.env['NPM_EXTRA_CA_CERTS'] ?? '',
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
  npm_config_fund: 'false',
  npm_config_update_notifier: 'false',
}

/**
 * A host whose root follows a guide. It has only the Conclave that `npm install -g` gives it. This class stands in for
 * systemd, and a folder for `/etc`. Each service has its own pid namespace.
 */
export class Machine {
  static readonly PATH = '/var/tmp/usr/bin:/node:/usr/bin:/bin'
  readonly #site: HubSite
  readonly #host: string
  readonly #folder: string
  readonly #services = new Map<string, TestProcess>()

  constructor(site: HubSite, host: string) {
    this.#site = site
    this.#host = host
    this.#folder = site.volume(`${host}/var/tmp`)
    mkdirSync(join(this.#folder, 'etc/systemd/system'), { recursive: true })
  }

  /** Runs each line in the shared `/home`, and resolves to the output of the last line. */
  async follow(lines: string): Promise<string> {
    let output = ''
    for (const line of lines.trim().split('\n')) output = await this.#run(line)
    return output
  }

  async #run(line: string): Promise<string> {
    if (line.startsWith('curl ')) return this.#site.run(this.#host, line)
    const [, unit] = /^systemctl (?:enable --now|restart) (\S+)$/.exec(line) ?? []
    if (unit !== undefined) return this.#restart(unit).then(() => '')
    const [, logged] = /^journalctl -u (\S+)/.exec(line) ?? []
    if (logged !== undefined) return this.#services.get(logged)!.stderr
    const script = line.replaceAll(/(?<=[ >])\/(?=etc\/)/g, `${this.#folder}/`)
    const prefix = join(this.#folder, 'usr')
    const env = { ...NPM, npm_config_prefix: prefix, PATH: `${prefix}/bin:${process.env['PATH']}` }
    return shell(script, { cwd: this.#site.volume('home'), env })
  }

  async #restart(name: string): Promise<void> {
    const running = this.#services.get(name)
    if (running !== undefined) {
      const child = readFileSync(`/proc/${running.pid}/task/${running.pid}/children`, 'utf8')
      process.kill(Number.parseInt(child), 'SIGTERM')
      expect((await running.ended).code, running.stderr).toBe(0)
    }
    const read = (path: string): string => readFileSync(join(this.#folder, path), 'utf8')
    const unit = read(`/etc/systemd/system/${name}.service`)
    const { ExecStart, EnvironmentFile } = variablesOf(unit)
    const env = { ...variablesOf(unit, 'Environment='), ...variablesOf(read(EnvironmentFile!)) }
    const service = this.#site.shell(this.#host, `exec ${ExecStart}`, { ...env, PATH: Machine.PATH })
    this.#services.set(name, service)
    await printed(service, 'The hub serves', { timeoutMs: 180_000 })
  }
}
