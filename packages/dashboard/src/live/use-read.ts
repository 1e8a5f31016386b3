import { useEffect, useState } from 'preact/hooks'
import { ApiError, request } from './api.ts'

const MAX_REST_MS = 30_000

/** The last result stays visible when a later request fails. */
export interface Reading<Result> {
  readonly result?: Result
  readonly failure?: string | undefined
}

/** When to read again. Default: never. */
interface Repetition {
  /** The minimum polling interval while the page is visible. */
  readonly everyMs?: number | undefined
  /** A change of this value triggers a new read. */
  readonly revision?: string
}

/** Reads from the API when the component appears, and again as `repetition` says. Without a path, it reads nothing. */
export function useRead<Result>(
  path: string | undefined,
  { everyMs, revision }: Repetition = {},
): Reading<Result> {
  const [reading, setReading] = useState<Reading<Result>>({})
  useEffect(() => {
    if (path === undefined) return
    let isOver = false
    let timer: ReturnType<typeof setTimeout> | undefined
    const read = async (): Promise<void> => {
      const startMs = performance.now()
      const next = await attempt<Result>(path)
      if (isOver) return
      setReading(last => ({ ...last, ...next }))
      if (everyMs === undefined) return
      // An expensive request must not load the servers all the time.
      const restMs = Math.min(20 * (performance.now() - startMs), MAX_REST_MS)
      readAfter(Math.max(everyMs, restMs))
    }
    const readAfter = (ms: number): void => {
      timer = setTimeout(() => (document.hidden ? readAfter(ms) : void read()), ms)
    }
    void read()
    return () => {
      isOver = true
      clearTimeout(timer)
    }
  }, [path, everyMs, revision])
  return reading
}

async function attempt<Result>(path: string): Promise<Reading<Result>> {
  try {
    return { result: await request<Result>('GET', path), failure: undefined }
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    return { failure: error.message }
  }
}
