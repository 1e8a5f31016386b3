import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { FormDialog } from '../frame/form-dialog.tsx'
import type { Question } from '../frame/use-confirmation.tsx'

interface RestartDialogProps {
  readonly question: Question
  /** `bake` is a duration as the user has typed it, or empty. */
  readonly onRestart: (bake: string, allowLongPolls: boolean) => void
  readonly onClose: () => void
}

/** Asks before a restart, and offers to bake the release. It closes at the confirmation, because a bake takes minutes. */
export function RestartDialog({ question, onRestart, onClose }: RestartDialogProps): JSX.Element {
  const [bake, setBake] = useState('')
  const [allowLongPolls, setAllowLongPolls] = useState(false)
  return (
    <FormDialog
      title={question.title}
      verb={question.verb}
      isFinal
      isDisabled={false}
      failure={undefined}
      onClose={onClose}
      onSubmit={() => {
        onClose()
        onRestart(bake.trim(), allowLongPolls)
      }}
    >
      {question.consequences.map(sentence => (
        <p key={sentence}>{sentence}</p>
      ))}
      <label>
        Bake time
        <input
          class="field"
          placeholder="such as 2m"
          pattern="\s*(\d+(\.\d+)?\s*[a-zA-Z]+\s*)+"
          title="A duration with its unit, such as 90s or 2m"
          value={bake}
          onInput={({ currentTarget }) => setBake(currentTarget.value)}
        />
      </label>
      <label class="check">
        <input type="checkbox" checked={allowLongPolls} onChange={() => setAllowLongPolls(!allowLongPolls)} />
        Allow long polls that this release adds
      </label>
      <p class="note">
        With a bake time, the restart fails if clearly more requests or tasks fail than before. Keep this page
        open, because closing it stops the restart.
      </p>
    </FormDialog>
  )
}
