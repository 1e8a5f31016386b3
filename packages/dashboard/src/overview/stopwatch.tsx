import type { Failover } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { duration } from '../frame/format.ts'

/** The duration of the count-up animation. The failover itself takes only a few milliseconds. */
const COUNT_MS = 1_600
const STAY_MS = 2_400

/**
 * Shows the measured time without a leader in slow motion, after each failover. Returns `undefined` the rest of the time.
 * It skips a failover from before the first render, because that outage is over.
 */
export function useStopwatch(failover: Failover | null): number | undefined {
  const tookMs = failover?.steps.find(({ kind }) => kind === 'tookOver')?.afterMs
  const seenAtMs = useRef(failover?.atMs)
  const [shownMs, show] = useState<number>()
  useEffect(() => {
    if (tookMs === undefined || failover?.atMs === seenAtMs.current) return
    seenAtMs.current = failover?.atMs
    const isStill = matchMedia('(prefers-reduced-motion: reduce)').matches
    const startMs = performance.now()
    let frame = requestAnimationFrame(function count(nowMs) {
      const passedMs = nowMs - startMs
      const part = isStill ? 1 : Math.min(1, Math.max(0, passedMs / COUNT_MS))
      show(passedMs > COUNT_MS + STAY_MS ? undefined : tookMs * part)
      if (passedMs <= COUNT_MS + STAY_MS) frame = requestAnimationFrame(count)
    })
    return () => {
      cancelAnimationFrame(frame)
      show(undefined)
    }
  }, [failover?.atMs, tookMs])
  return shownMs
}

/** The picture of fewer nodes has no room for large digits. */
const MIN_NODES_FOR_LARGE = 5

export function Stopwatch({ ms, nodes }: { readonly ms: number; readonly nodes: number }): JSX.Element {
  return (
    <div class={nodes < MIN_NODES_FOR_LARGE ? 'stopwatch small' : 'stopwatch'} aria-hidden="true">
      <b>{duration(ms)}</b>
      <span>without a leader</span>
    </div>
  )
}
