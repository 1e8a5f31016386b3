import type { NodeReport } from '@conclave/cluster'

/** The leader reports once per second, so a short job or a short lull gets no advice. */
const PATIENCE_REPORTS = 5

/** A machine counts as idle below this share of its cores. */
const IDLE_HOST_CPU = 0.5

/** A thread counts as waiting below this share of one core. A few computing threads leave a large machine idle, too. */
const WAITING_THREAD_CPU = 0.5

const MIN_ADVISED_SLOTS = 100

/** Notices that a job lacks slots rather than processors. */
export class SlotAdvice {
  readonly #jobId: string
  readonly #reports = new Map<string, NodeReport>()
  #starvedReports = 0
  #hasAdvised = false

  constructor(jobId: string) {
    this.#jobId = jobId
  }

  forget(nodeId: string): void {
    this.#reports.delete(nodeId)
  }

  /** Returns the flags that would help, at most once. */
  add(report: NodeReport): string | undefined {
    this.#reports.set(report.nodeId, report)
    const job = report.jobs.find(({ jobId }) => jobId === this.#jobId)
    if (job === undefined || this.#hasAdvised) return undefined
    const workers = [...this.#reports.values()].filter(runsModules)
    const isStarved = job.pending > 0 && workers.length > 0 && workers.every(isFullButIdle)
    this.#starvedReports = isStarved ? this.#starvedReports + 1 : 0
    if (this.#starvedReports < PATIENCE_REPORTS) return undefined
    this.#hasAdvised = true
    const slots = Math.max(MIN_ADVISED_SLOTS, ...workers.map(worker => 4 * worker.slots))
    return `--slots ${slots} --threads 1`
  }
}

function runsModules({ role, worksWhileLeading, modules = [] }: NodeReport): boolean {
  return modules.length > 0 && (role === 'worker' || worksWhileLeading === true)
}

/** A slot is briefly free between two tasks, so a prefetched task also shows that the node is full. */
function isFullButIdle({
  slots,
  threads = slots,
  busySlots,
  queuedTasks,
  cpu,
  hostCpu,
}: NodeReport): boolean {
  const isFull = busySlots >= slots || queuedTasks > 0
  return isFull && hostCpu < IDLE_HOST_CPU && cpu < WAITING_THREAD_CPU * threads
}
