import type { ClusterView } from '@conclave/gateway'
import { useState } from 'preact/hooks'
import { useRead, type Reading } from '../live/use-read.ts'

/** After this time, the page says that no leader answers. */
const WAIT_MS = 5_000

export interface LeaderReading<Result> extends Reading<Result> {
  /** Reads again at once. */
  readonly refresh: () => void
}

/** Reads or polls something that only the leader knows. A slow answer delays the next poll, so a new leader causes a read at once. */
export function useLeaderRead<Result>(
  path: string,
  view: ClusterView,
  everyMs: number | undefined,
): LeaderReading<Result> {
  const [writes, setWrites] = useState(0)
  const reading = useRead<Result>(`${path}${path.includes('?') ? '&' : '?'}waitMs=${WAIT_MS}`, {
    everyMs,
    revision: `${writes} ${view.terms.at(-1)?.fromMs}`,
  })
  return { ...reading, refresh: () => setWrites(last => last + 1) }
}
