import type { ComponentChildren, JSX } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'

export interface ModalProps {
  readonly name: string
  readonly onClose: () => void
  readonly children: ComponentChildren
}

/** A modal dialog. Escape or a click on the backdrop closes the dialog and restores the focus. */
export function Modal({ name, onClose, children }: ModalProps): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
    const element = dialog.current!
    element.showModal()
    return () => element.close()
  }, [])
  return (
    <dialog ref={dialog} aria-label={name} closedby="any" onClose={onClose}>
      {children}
    </dialog>
  )
}
