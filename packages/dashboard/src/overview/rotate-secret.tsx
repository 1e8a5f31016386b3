import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { Failure } from '../frame/failure.tsx'
import { useAction } from '../live/use-action.ts'

/** Replaces the secret of the links between nodes, without downtime. */
export function RotateSecret(): JSX.Element {
  const [isRotated, setRotated] = useState(false)
  const { isBusy, failure, act } = useAction()
  const rotate = (): void => {
    setRotated(false)
    act('POST', '/secret/rotation', { onDone: () => setRotated(true) })
  }
  return (
    <div class="writes secret" aria-live="polite">
      {isRotated
        ? 'The nodes have a new secret, and refuse the old one.'
        : 'A secret encrypts the links between nodes.'}{' '}
      <button class="btn small" disabled={isBusy} onClick={rotate}>
        Rotate the secret
      </button>
      <Failure reason={failure} />
    </div>
  )
}
