import { execFileSync } from 'node:child_process'
import { renameSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const DISK_BYTES = 2 * 2 ** 30

const run = (command: string, ...args: string[]) =>
  execFileSync(command, args, { encoding: 'utf8', stdio: 'pipe' }).trim()

/** Compiles the C programs of this folder into `folder`. */
export function buildDiskTools(folder: string) {
  const build = (name: string, ...flags: string[]) => {
    const source = fileURLToPath(new URL(`./${name}.c`, import.meta.url))
    run('cc', ...flags, '-o', join(folder, name), source)
    return join(folder, name)
  }
  return { slowSync: build('slow-sync', '-shared', '-fPIC'), cutPower: build('cut-power') }
}

/** An ext4 file system on a loop device. Only root can create it. */
export class LoopDisk implements Disposable {
  device = ''
  #hasPower = true
  readonly image: string
  readonly #folder: string
  readonly #cutPower: string

  constructor(image: string, folder: string, cutPower: string) {
    this.image = image
    this.#folder = folder
    this.#cutPower = cutPower
    writeFileSync(image, '')
    truncateSync(image, DISK_BYTES)
    run('mkfs.ext4', '-q', '-E', 'lazy_journal_init=1', image)
    this.#mount()
  }

  /** Drops all that has not reached the disk. Each later write fails, until `powerOn`. */
  cutPower(): void {
    if (this.#hasPower) run(this.#cutPower, this.#folder, this.device, this.image)
    this.#hasPower = false
  }

  /** Mounts a copy of the image, because the mount namespaces of other machines keep the dead file system alive. */
  powerOn(): void {
    run('cp', '--sparse=always', this.image, `${this.image}.copy`)
    this[Symbol.dispose]()
    renameSync(`${this.image}.copy`, this.image)
    this.#mount()
    this.#hasPower = true
  }

  [Symbol.dispose](): void {
    run('umount', '--lazy', this.#folder)
  }

  #mount(): void {
    this.device = run('losetup', '--find', '--show', this.image)
    try {
      run('mount', '-o', 'noinit_itable', this.device, this.#folder)
    } finally {
      // The kernel frees a device that is in use at its last unmount.
      run('losetup', '--detach', this.device)
    }
  }
}
