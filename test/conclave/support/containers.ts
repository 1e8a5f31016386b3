import { randomUUID } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { TemporaryFolder, TestProcess } from '@conclave/testing'

export interface ContainerOptions {
  /** Default: `true`. */
  readonly hasFlock?: boolean
  /** Default: the container has a network of its own. */
  readonly sharesNetwork?: boolean
  /** Gives the container another boot id, as after a reboot. */
  readonly isRebooted?: boolean
}

/** Runs Node.js as process 1 of new namespaces. Each container mounts one volume under another path, and has it as `./data`. */
export class Containers implements AsyncDisposable {
  readonly #folder = new TemporaryFolder()
  readonly #started: TestProcess[] = []
  readonly volume = join(this.#folder.path, 'volume')

  constructor() {
    mkdirSync(this.volume, { mode: 0o700 })
  }

  start(
    args: readonly string[],
    { hasFlock = true, sharesNetwork, isRebooted }: ContainerOptions = {},
  ): TestProcess {
    // This path is too long for a socket.
    const cwd = join(this.#folder.path, String(this.#started.length).padStart(120, 'c'))
    mkdirSync(join(cwd, 'data'), { recursive: true })
    writeFileSync(join(cwd, 'boot'), randomUUID())
    const script = [
      'mount --bind "$0" data',
      sharesNetwork ? '' : 'ip link set lo up',
      hasFlock ? '' : 'mount --bind /dev/null /usr/bin/flock',
      isRebooted ? 'mount --bind boot /proc/sys/kernel/random/boot_id' : '',
      'exec "$@"',
    ].join('\n')
    const namespaces = ['--pid', '--mount-proc', '--kill-child', '--uts', ...(sharesNetwork ? [] : ['--net'])]
    const started = new TestProcess(
      'unshare',
      [...namespaces, 'sh', '-ec', script, this.volume, process.execPath, ...args],
      { cwd },
    )
    this.#started.push(started)
    return started
  }

  /** Resolves to the exit code and all output. */
  async run(args: readonly string[], options?: ContainerOptions): Promise<string> {
    const started = this.start(args, options)
    const { code } = await started.ended
    return `${code} ${started.stdout}${started.stderr}`
  }

  signal({ pid }: TestProcess, name: NodeJS.Signals): void {
    process.kill(Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')), name)
  }

  /** Resolves when all processes of the container have ended. */
  async kill(container: TestProcess): Promise<void> {
    this.signal(container, 'SIGKILL')
    await container.ended
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#started.map(each => each.kill()))
    await this.#folder.remove()
  }
}
