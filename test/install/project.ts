import { cpSync, mkdirSync, mkdtempSync, readdirSync, renameSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { temporaryFolder, TestProcess } from '@conclave/testing'
import { defaultDataFolder, EmbeddedEngine } from 'conclave'
import { expect } from 'vitest'
import { root } from '../docs/examples.ts'

/** The compiler of this repository. */
export const tsc = join(root, 'node_modules/typescript/bin/tsc')

/** The variable that a package manager needs. See vitest.config.ts. */
export const CERTIFICATES = `NODE_EXTRA_CA_CERTS=${process.env['NPM_EXTRA_CA_CERTS'] ?? ''}`

/** A user's project in an empty folder outside the checkout. */
export class Project implements AsyncDisposable {
  readonly #temporary = temporaryFolder()
  readonly folder = this.beside('project')
  readonly env = { XDG_DATA_HOME: this.beside('data'), NO_COLOR: '1' }
  readonly #started: TestProcess[] = []

  constructor() {
    this.write({ 'package.json': '{ "type": "module" }' })
  }

  /** Returns a path that is outside the project, and is removed with it. */
  beside(name: string): string {
    return join(this.#temporary.path, name)
  }

  write(files: Readonly<Record<string, string>>): void {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(this.folder, name)), { recursive: true })
      writeFileSync(join(this.folder, name), text)
    }
  }

  start([command, ...args]: readonly string[], folder = ''): TestProcess {
    const program = new TestProcess(command!, args, { cwd: join(this.folder, folder), env: this.env })
    this.#started.push(program)
    return program
  }

  /** Runs a program that must succeed, and returns its lines of output. */
  async run(words: readonly string[], folder = ''): Promise<string[]> {
    const program = this.start(words, folder)
    const { code } = await program.ended
    expect(code, `${program.name}\n${program.stdout}${program.stderr}`).toBe(0)
    return program.stdout.split('\n').slice(0, -1)
  }

  /** Makes Conclave's tarball in `beside('release')`, and returns its path. `withJars` adds the tarball of ZooKeeper's jars. */
  async pack({ withJars = false }: { readonly withJars?: boolean } = {}): Promise<string> {
    const options = withJars ? [] : ['--no-jars']
    const script = join(root, 'scripts/pack.mjs')
    const packInto = (folder: string) => this.run([process.execPath, script, ...options, folder])
    const release = this.beside('release')
    const shared = process.env['CONCLAVE_TEST_TARBALLS']
    if (shared === undefined) return (await packInto(release))[0]!
    const kind = `tarballs${options.join('')}.`
    const findShared = () => readdirSync(shared).find(name => name.startsWith(kind))
    if (findShared() === undefined) {
      // Another worker must not find half a tarball.
      const draft = mkdtempSync(join(shared, 'draft-'))
      await packInto(draft)
      renameSync(draft, join(shared, kind + basename(draft)))
    }
    cpSync(join(shared, findShared()!), release, { recursive: true })
    return join(
      release,
      readdirSync(release).find(name => /^conclave-\d/.test(name))!,
    )
  }

  async install(...args: string[]): Promise<void> {
    await this.run([
      'env',
      CERTIFICATES,
      'npm',
      'install',
      '--prefer-offline',
      '--no-audit',
      '--no-fund',
      ...args,
    ])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#started.map(program => program.terminate()))
    await new EmbeddedEngine(defaultDataFolder(this.folder, this.env)).stop()
    await this.#temporary.remove()
  }
}
