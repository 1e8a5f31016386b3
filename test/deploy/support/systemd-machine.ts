import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmdirSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { eventually, TestProcess } from '@conclave/testing'
import { expect, onTestFinished } from 'vitest'
import { root } from '../../architecture/repository.ts'
import { runProcess, type Ended } from '../../support/conclave.ts'

const PATH = '/usr/local/bin:/usr/sbin:/usr/bin'

export interface MachineOptions {
  /** The need that provides the root. Give the test that tag. Default `systemd`. */
  readonly image?: 'systemd' | 'debian-server'
  readonly hostName?: string
  /** The file of a network namespace. Default: no network but the loopback. */
  readonly network?: string
  /** Caps the memory of all its processes, if this system delegates the memory controller. */
  readonly memoryBytes?: number
}

/** A container with real systemd and Node.js. It needs the tag `root`, and that of its image. */
export class SystemdMachine implements AsyncDisposable {
  readonly #folder: string
  readonly #image: string
  readonly #options: MachineOptions
  readonly #id = randomBytes(16).toString('hex')
  #container: TestProcess | undefined
  #init = 0

  /** Creates the machine's root in `folder`. */
  constructor(folder: string, options: MachineOptions = {}) {
    this.#options = options
    this.#image = join(root, '.cache', options.image ?? 'systemd')
    this.#folder = folder
    execFileSync('cp', ['-a', realpathSync(this.#image), folder])
    execFileSync('install', ['-D', realpathSync(process.execPath), this.pathOf('/usr/local/bin/node')])
    // At a first boot, systemd would ask questions, and enable every unit.
    this.write({ '/etc/machine-id': `${this.#id}\n` })
    // A test that times out never reaches its own disposal, and systemd outlives a killed nspawn.
    onTestFinished(async () => void (this.#container?.isRunning && (await this.switchOff())))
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
    const { hostName = 'shop', network } = this.#options
    this.#init = 0
    const libraries = readdirSync(join(this.#image, 'usr/lib'))
      .filter(name => name.includes('-linux-'))
      .flatMap(name => [name, `${name}/systemd`])
    const nspawn = [
      `LD_LIBRARY_PATH=${libraries.map(name => join(this.#image, 'usr/lib', name)).join(':')}`,
      `exec ${this.#image}/usr/bin/systemd-nspawn --directory "$0" --machine ${hostName} --boot --register=no --keep-unit`,
      network === undefined ? '--private-network' : '--capability=CAP_NET_ADMIN',
      '--console=pipe --resolv-conf=off --timezone=off --link-journal=no -- systemd.mask=console-getty.service',
    ].join(' ')
    for (const group of this.#groups) mkdirSync(group)
    this.#capMemory()
    const joinGroups = this.#groups.map(group => `echo $$ >${group}/cgroup.procs; `).join('')
    // nspawn keeps files below /run, which must not stay on this machine.
    const container = new TestProcess('nsenter', [
      ...(network === undefined ? [] : [`--net=${network}`]),
      'unshare',
      '--mount',
      'sh',
      '-ec',
      `${joinGroups}mount -t tmpfs tmpfs /run; ${nspawn}`,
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

  #capMemory(): void {
    const { hostName, memoryBytes } = this.#options
    if (memoryBytes === undefined) return
    const file = this.#groupFile('memory.max', 'memory.limit_in_bytes')
    if (file === undefined) process.stderr.write(`${hostName} runs without a cap on its memory\n`)
    else writeFileSync(file, `${memoryBytes}`)
  }

  /** How many processes the kernel has killed for lack of memory since the boot. */
  get oomKills(): number {
    const file = this.#groupFile('memory.events', 'memory.oom_control')
    return file === undefined ? 0 : Number(/^oom_kill (\d+)/m.exec(readFileSync(file, 'utf8'))![1])
  }

  /** Finds a control file by its names in both versions of cgroups. */
  #groupFile(...names: string[]): string | undefined {
    return this.#groups.flatMap(group => names.map(name => join(group, name))).find(existsSync)
  }

  /** Shuts down as at a reboot. */
  async halt(): Promise<void> {
    await this.#container?.terminate(200_000)
    await eventually(() => (this.#groups.forEach(removeGroup), true))
  }

  /** Kills all processes at once, as in a power cut. */
  async switchOff(): Promise<void> {
    if (this.#container?.isRunning && this.#init > 0) {
      process.kill(this.#init, 'SIGKILL')
      await this.#container.ended
    }
    await this.halt()
  }

  /** systemd tracks units by their control group, so each machine needs its own, below that of the test. */
  get #groups(): readonly string[] {
    const own = readFileSync('/proc/self/cgroup', 'utf8')
    const hierarchies = existsSync('/sys/fs/cgroup/cgroup.procs')
      ? ([['', /^0::(.*)/m]] as const)
      : ([
          ['unified', /^0::(.*)/m],
          ['systemd', /:name=systemd:(.*)/],
          ['memory', /:memory:(.*)/],
        ] as const)
    return hierarchies
      .filter(([name]) => existsSync(join('/sys/fs/cgroup', name)))
      .map(([name, line]) => join('/sys/fs/cgroup', name, line.exec(own)![1]!, `conclave-${this.#id}`))
  }

  try(script: string, user: string = 'root', input: string = ''): Promise<Ended> {
    const asUser = user === 'root' ? [] : ['setpriv', '--reuid', user, '--regid', 'users', '--clear-groups']
    const home = user === 'root' ? '/root' : `/home/${user}`
    // The command counts towards the machine's memory. In cgroup v2, only a leaf group can have processes.
    const leaf =
      this.#groupFile('memory.limit_in_bytes') ?? this.#groupFile('payload/init.scope/cgroup.procs')
    return runProcess(
      [
        ...(leaf === undefined ? [] : ['sh', '-ec', 'echo $$ >"$0"/cgroup.procs; exec "$@"', dirname(leaf)]),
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
      ],
      { input },
    )
  }

  /** Runs a script that must succeed, and returns its standard output. */
  async run(script: string, user?: string): Promise<string> {
    const { code, stdout, stderr } = await this.try(script, user)
    if (code !== 0)
      throw new Error(`${script}: ${stdout}${stderr}\n${(await this.try('journalctl -n 40')).stdout}`)
    return stdout
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.halt()
  }
}

function removeGroup(group: string): void {
  if (!existsSync(group)) return
  for (const entry of readdirSync(group, { withFileTypes: true }))
    if (entry.isDirectory()) removeGroup(join(group, entry.name))
  rmdirSync(group)
}
