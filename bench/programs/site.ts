import { mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { THIS_BUILD } from '../cluster/builds.ts'

export const APP = join(THIS_BUILD, 'bench/programs/app.cjs')

/** A `bad` release throws while it loads. A `failing` release passes its check, but answers 500 on all other routes. */
export type ReleaseKind = 'good' | 'bad' | 'failing'

const BAD_PROGRAMS = {
  bad: "throw new Error('broken')",
  failing: `require('node:http')
    .createServer(({ url }, response) => response.writeHead(url === '/' ? 200 : 500).end(String(process.pid)))
    .listen(process.env.PORT, '127.0.0.1')`,
} as const

/** A folder for each release of `app.cjs`, and a link to the latest. */
export class Site {
  readonly #folder = temporaryFolder()
  readonly current: string = this.pathOf('current')
  #releases = 0

  constructor() {
    this.link('good')
  }

  pathOf(name: string): string {
    return join(this.#folder.path, name)
  }

  /** Moves the link to a new release. */
  link(kind: ReleaseKind): void {
    const release = this.pathOf(`v${++this.#releases}`)
    mkdirSync(release)
    writeFileSync(join(release, 'app.cjs'), kind === 'good' ? readFileSync(APP) : BAD_PROGRAMS[kind])
    symlinkSync(release, this.pathOf('next'))
    renameSync(this.pathOf('next'), this.current)
  }

  remove(): Promise<void> {
    return this.#folder.remove()
  }
}
