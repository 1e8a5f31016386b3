import { useState } from 'preact/hooks'
import { ApiError, request } from './api.ts'

/** A request that the user triggers with a button. */
export interface Action {
  /** Whether a request is in flight. Disable the buttons while this is set. */
  readonly isBusy: boolean
  /** Why the last request has failed. */
  readonly failure: string | undefined
  act<Result>(method: string, path: string, options?: ActOptions<Result>): void
}

interface ActOptions<Result> {
  readonly body?: unknown
  /** Called if the request succeeds. */
  onDone?(result: Result): void
}

export function useAction(): Action {
  const [isBusy, setBusy] = useState(false)
  const [failure, setFailure] = useState<string>()
  return {
    isBusy,
    failure,
    act<Result>(method: string, path: string, { body, onDone }: ActOptions<Result> = {}) {
      setBusy(true)
      setFailure(undefined)
      request<Result>(method, path, body)
        .then(onDone, (error: unknown) => {
          if (!(error instanceof ApiError)) throw error
          setFailure(error.message)
        })
        .finally(() => setBusy(false))
    },
  }
}
