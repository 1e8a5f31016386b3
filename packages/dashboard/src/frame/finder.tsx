import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { Modal } from './modal.tsx'

const MAX_HITS = 7

export interface Destination {
  readonly name: string
  readonly kind: 'view' | 'job' | 'node'
  readonly href: string
}

interface FinderProps {
  readonly destinations: readonly Destination[]
  readonly onClose: () => void
}

/** Goes to a destination whose name contains a text. Names that begin with the text come first, and Enter opens the first one. */
export function Finder({ destinations, onClose }: FinderProps): JSX.Element {
  const [text, setText] = useState('')
  const positionIn = ({ name }: Destination): number => name.toLowerCase().indexOf(text.trim().toLowerCase())
  const hits = destinations
    .filter(destination => positionIn(destination) >= 0)
    .toSorted((a, b) => positionIn(a) - positionIn(b))
    .slice(0, MAX_HITS)
  const openFirst = (): void => {
    if (hits[0] === undefined) return
    location.hash = hits[0].href
    onClose()
  }
  return (
    <Modal name="Find" onClose={onClose}>
      <input
        class="field"
        placeholder="A node, job or view"
        aria-label="A node, job or view"
        onInput={event => setText(event.currentTarget.value)}
        onKeyDown={({ key }) => key === 'Enter' && openFirst()}
      />
      <div class="list">
        {hits.map(({ name, kind, href }) => (
          <a key={href} href={href} onClick={onClose}>
            <span class="what">{name}</span>
            <span>{kind}</span>
          </a>
        ))}
        {hits.length === 0 && <p class="note">Nothing has this name.</p>}
      </div>
    </Modal>
  )
}
