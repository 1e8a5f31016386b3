import { readFile } from 'node:fs/promises'
import { MACHINES, type Site } from './site.ts'

const SAMPLE_INTERVAL_MS = 2_000

/**
 * Samples the total PSS of each machine's processes. Each machine has its own files, so no page is split between machines.
 * A control group's own peak would include the page cache, and miss the programs that the test has copied.
 */
export class MemoryPeaks implements Disposable {
  readonly bytes: number[] = MACHINES.map(() => 0)
  readonly #timer: NodeJS.Timeout

  constructor(site: Site) {
    const sample = async (host: number): Promise<void> => {
      const sizes = await Promise.all(site.hosts.processesOn(host).map(pssOf))
      const total = sizes.reduce((sum, size) => sum + size, 0)
      this.bytes[host] = Math.max(this.bytes[host]!, total)
    }
    // oxlint-disable-next-line no-restricted-globals -- it paces the samples, and waits for nothing
    this.#timer = setInterval(() => void Promise.all(MACHINES.map(sample)), SAMPLE_INTERVAL_MS)
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
  }
}

/** Returns 0 if the process has exited. */
async function pssOf(pid: number): Promise<number> {
  const text = await readFile(`/proc/${pid}/smaps_rollup`, 'utf8').catch(() => '')
  return Number(/^Pss: +(\d+)/m.exec(text)?.[1] ?? 0) * 1024
}
