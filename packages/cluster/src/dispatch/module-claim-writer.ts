import type { Logger, Timer } from '@conclave/core'
import { decodeClaims, shiftClaims, type ModuleClaims } from '../base/members/module-claims.ts'
import type { Term } from '../base/znodes/duty.ts'
import { FencedValue } from '../base/znodes/fenced-value.ts'
import { ignoring } from '../base/znodes/ignoring.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'

/** The claim on a new job is written after this delay, so a shorter job costs no write. */
const JOB_DELAY_MS = 200

/** Stores the claims of `ModulePrecedence` for callers and for the next leader. The znode has times by the wall clock. */
export class ModuleClaimWriter {
  readonly #term: Term
  readonly #value: FencedValue
  #delay: Timer | undefined
  #storedJobs = new Set<string>()

  constructor(term: Term, logger: Logger) {
    const { zk, layout, lease } = term
    this.#term = term
    this.#value = new FencedValue({ zk, logger, path: layout.moduleClaims, fence: lease.check })
  }

  async load(): Promise<ModuleClaims> {
    const { zk, layout, lease } = this.#term
    const znode = await untilAnswered(zk, () => zk.getData(layout.moduleClaims), lease.signal).catch(
      ignoring('NO_NODE', 'NO_AUTH'),
    )
    const { names, jobs } = shiftClaims(decodeClaims(znode?.data), -this.#wallLeadMs())
    // Drop the zxids from the future. An import may have brought them from other servers.
    return { names, jobs: jobs.filter(([, zxid]) => BigInt(zxid) < znode!.stat.mzxid) }
  }

  store(read: () => ModuleClaims, isForNewJob: boolean): void {
    if (!isForNewJob) return this.#write(read())
    this.#delay ??= this.#term.platform.clock.setTimer(JOB_DELAY_MS, () => {
      this.#delay = undefined
      const claims = read()
      if (claims.jobs.some(([, zxid]) => !this.#storedJobs.has(zxid))) this.#write(claims)
    })
  }

  close(): void {
    this.#delay?.cancel()
  }

  #write(claims: ModuleClaims): void {
    this.#storedJobs = new Set(claims.jobs.map(([, zxid]) => zxid))
    this.#value.publish(shiftClaims(claims, this.#wallLeadMs()))
  }

  #wallLeadMs(): number {
    const { clock } = this.#term.platform
    return clock.wallMs() - clock.nowMs()
  }
}
