import { ZooKeeper } from '@conclave/client'
import { eventually, TestProcess } from '@conclave/testing'
import { spawnSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { expect } from 'vitest'
import { announcedOr, atServer, root, type Example } from './examples.ts'

/** Compiles and runs examples as programs. They share a server, and each has its own chroot. */
export class ExamplePrograms {
  readonly #connectString: string
  readonly #folder: string
  readonly #examples: readonly Example[]

  /** `folder` is for the programs. A relative path is a folder in the checkout's cache. */
  constructor(folder: string, examples: readonly Example[], connectString: string) {
    this.#connectString = connectString
    this.#examples = examples
    this.#folder = resolve(root, '.cache', 'example-programs', folder)
  }

  /** Compiles all programs at once without checking types, because another test does that. */
  build(): void {
    rmSync(this.#folder, { recursive: true, force: true })
    for (const example of this.#examples) {
      const file = this.#fileOf(example, '.ts')
      mkdirSync(dirname(file), { recursive: true })
      writeFileSync(
        file,
        `${atServer(example.code, this.#connectString + this.#chrootOf(example)).code}\nexport {}\n`,
      )
    }
    // Without a manifest of its own, the folder would belong to the package at the root.
    writeFileSync(join(this.#folder, 'package.json'), '{ "type": "module" }')
    const compilerOptions = {
      composite: false,
      noCheck: true,
      types: [],
      declaration: false,
      sourceMap: false,
      outDir: 'dist',
      rootDir: '.',
    }
    writeFileSync(
      join(this.#folder, 'tsconfig.json'),
      JSON.stringify({ extends: join(root, 'tsconfig.base.json'), compilerOptions, include: ['**/*.ts'] }),
    )
    const tsc = join(root, 'node_modules', 'typescript', 'bin', 'tsc')
    const { stdout, status } = spawnSync(process.execPath, [tsc, '-p', this.#folder], { encoding: 'utf8' })
    expect(stdout).toBe('')
    expect(status).toBe(0)
  }

  /** Runs an example, and compares its output with its comments. */
  async run(example: Example): Promise<void> {
    // An example without an end and without output proves nothing.
    expect(example.isEndless && example.prints.length === 0).toBe(false)
    await this.#plant(example)
    const program = new TestProcess(process.execPath, [this.#fileOf(example, '.js')], {
      // The next build deletes the files that the example creates.
      cwd: this.#folder,
      env: { CONCLAVE_CONNECT: this.#connectString + this.#chrootOf(example) },
    })
    let hasEnded = false
    void program.ended.then(() => (hasEnded = true))
    const isDone = (): boolean =>
      hasEnded || (example.isEndless && this.#linesOf(program).length >= example.prints.length)
    await eventually(isDone).catch(() => {})
    const end = hasEnded ? await program.ended : 'it goes on'
    await program.terminate()
    expect({
      printed: announcedOr(example.prints, this.#linesOf(program)),
      stderr: program.stderr,
      end,
    }).toEqual({
      printed: example.prints,
      stderr: '',
      end: example.isEndless ? 'it goes on' : { code: 0, signal: null },
    })
  }

  async #plant(example: Example): Promise<void> {
    const { chroots } = atServer(example.code, '')
    for (const chroot of ['', ...chroots]) {
      const zk = await ZooKeeper.connect(this.#connectString + this.#chrootOf(example) + chroot)
      try {
        await zk.ensurePath('/')
      } finally {
        await zk.close()
      }
    }
  }

  #linesOf({ stdout }: TestProcess): readonly string[] {
    return stdout.split('\n').slice(0, -1)
  }

  #chrootOf(example: Example): string {
    return `/example-${this.#examples.indexOf(example)}`
  }

  #fileOf({ document, line }: Example, ending: '.ts' | '.js'): string {
    const folder = ending === '.js' ? join(this.#folder, 'dist') : this.#folder
    return join(
      folder,
      dirname(document).replaceAll('/', '.'),
      `${basename(document, '.md')}-${line}${ending}`,
    )
  }
}
