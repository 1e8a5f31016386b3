import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { FormDialog } from './form-dialog.tsx'

export interface Question {
  readonly title: string
  /** The name of the button that confirms. */
  readonly verb: string
  /** One sentence for each thing that the action stops. */
  readonly consequences: readonly string[]
}

interface Confirmation {
  /** Without a question, the action runs at once. */
  ask(question: Question | undefined, action: () => void): void
  /** Render this outside of the class `writes`. */
  readonly dialog: JSX.Element | null
}

/** Asks before an action that can stop a program. The dialog closes at the confirmation, because a drain can take minutes. */
export function useConfirmation(): Confirmation {
  const [open, setOpen] = useState<Question & { readonly action: () => void }>()
  const close = (): void => setOpen(undefined)
  return {
    ask: (question, action) => (question === undefined ? action() : setOpen({ ...question, action })),
    dialog:
      open === undefined ? null : (
        <FormDialog
          title={open.title}
          verb={open.verb}
          isFinal
          isDisabled={false}
          failure={undefined}
          onClose={close}
          onSubmit={() => {
            close()
            open.action()
          }}
        >
          {open.consequences.map(sentence => (
            <p key={sentence}>{sentence}</p>
          ))}
        </FormDialog>
      ),
  }
}
