import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { eventually, TestProcess } from '@conclave/testing'
import { expect } from 'vitest'
import { root } from '../../architecture/repository.ts'
import { runProcess, type Ended } from '../../support/conclave.ts'

const IMAGE = join(root, '.cache/systemd')
const PATH = '/usr/local/bin:/usr/sbin:/usr/bin'

/** A container with real systemd, Node.js, and no network but its loopback. It needs the tags `systemd` and `root`. */
export class SystemdMachine implements AsyncDisposable {
  readonly #folder: string
  #container: TestProcess | undefined
  #init = 0

  /** Creates the machine's root in `folder`. */
  constructor(folder: string) {
    this.#folder = folder
    execFileSync('cp', ['-a', realpathSync(IMAGE), folder])
    execFileSync('install', ['-D', realpathSync(process.execPath), this.pathOf('/usr/local/bin/node')])
    // At a first boot, systemd would ask questions, and enable every unit.
    this.write({ '/etc/machine-id': `${'1'.repeat(32)}\n` })
  }

  pathOf(path: string): string {
    return join(this.#folder, path)
  }

  write(files: Readonly<Record<string, string>>): void {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(this.pathOf(path)), { recursive: true })
      writeFileSync(this.pathOf(path), text)
    }
  }

  async boot(): Promise<void> {
    const libraries = readdirSync(join(IMAGE, 'usr/lib'))
      .filter(name => name.includes('-linux-'))
      .flatMap(name => [name, `${name}/systemd`])
    const nspawn = [
      `LD_LIBRARY_PATH=${libraries.map(name => join(IMAGE, 'usr/lib', name)).join(':')}`,
      `exec ${IMAGE}/usr/bin/systemd-nspawn --directory "$0" --machine shop --boot --private-network --register=no --keep-unit`,
      '--console=pipe --resolv-conf=off --timezone=off --link-journal=no -- systemd.mask=console-getty.service',
    ].join(' ')
    // nspawn keeps files below /run, which must not stay on this machine.
    const container = new TestProcess('unshare', [
      '--mount',
      'sh',
      '-ec',
      `mount -t tmpfs tmpfs /run; ${nspawn}`,
      this.#folder,
    ])
    this.#container = container
    await eventually(
      async () => {
        expect(container.isRunning, container.stderr).toBe(true)
        const children = readFileSync(`/proc/${container.pid}/task/${container.pid}/children`, 'utf8')
          .trim()
          .split(' ')
        this.#init = Number(children.find(pid => readFileSync(`/proc/${pid}/comm`, 'utf8') === 'systemd\n'))
        const { stdout, stderr } = await this.try(
          'systemctl is-system-running || systemctl list-jobs --no-legend',
        )
        return expect(stdout + stderr + container.stderr).toMatch(/^(running|degraded)/)
      },
      { everyMs: 200 },
    )
  }

  /** Shuts down as at a reboot. */
  async halt(): Promise<void> {
    await this.#container?.terminate(200_000)
  }

  try(script: string, user: string = 'root'): Promise<Ended> {
    const asUser = user === 'root' ? [] : ['setpriv', '--reuid', user, '--regid', 'users', '--clear-groups']
    const home = user === 'root' ? '/root' : `/home/${user}`
    return runProcess([
      'nsenter',
      '--all',
      '--target',
      String(this.#init),
      '/usr/bin/env',
      '-i',
      `PATH=${PATH}`,
      `HOME=${home}`,
      ...asUser,
      'sh',
      '-ec',
      script,
    ])
  }

  /** Runs a script that must succeed, and returns its standard output. */
  async run(script: string, user?: string): Promise<string> {
    const { code, stdout, stderr } = await this.try(script, user)
    if (code !== 0) throw new Error(`${script}: ${stderr}\n${(await this.try('journalctl -n 40')).stdout}`)
    return stdout
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.halt()
  }
}
