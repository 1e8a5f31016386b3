import { BadVersionError } from '@conclave/client'
import { describeChanges, mergeChanges, parseJsonText, UsageError } from '@conclave/core'
import { InvalidConfigError, type Config, type ConfigVersion } from '@conclave/recipes'
import { describeOrigin } from './describe-version.ts'

/** Lets the user change a text below some notes. Returns the new text. */
export type EditText = (text: string, notes: readonly string[]) => Promise<string>

/**
 * Lets the user edit the value until it can be stored. If somebody else has changed the value meanwhile, the user sees both.
 * Returns `undefined` if the user has changed nothing. If the user leaves an invalid text as it is, rejects with the reason.
 */
export async function editConfig(
  config: Config,
  /** The same configuration without a schema, so that the user can correct an invalid value. */
  unchecked: Config,
  editText: EditText,
): Promise<ConfigVersion | undefined> {
  let base = await unchecked.get()
  let text = format(base?.value ?? {})
  let notes: readonly string[] = []
  let problem: Error | undefined
  let isMerged = false
  for (;;) {
    const edited = await editText(text, notes)
    if (edited === text && !isMerged) {
      if (problem === undefined) return undefined
      throw problem
    }
    text = edited
    isMerged = false
    let value: unknown
    try {
      value = parseJsonText(edited, 'the text')
      return await config.set(value, { expectedVersion: base?.version ?? null })
    } catch (error) {
      if (error instanceof BadVersionError) {
        const theirs = await unchecked.get()
        notes = notesOnRace(base, theirs)
        text = format(mergeChanges(base?.value, value, theirs?.value))
        base = theirs
        isMerged = true
      } else if (error instanceof InvalidConfigError || error instanceof UsageError) {
        problem = error
        notes = [error.message, 'Correct the text, or leave it as it is to give up.']
      } else throw error
    }
  }
}

function notesOnRace(base: ConfigVersion | null, theirs: ConfigVersion | null): string[] {
  const changes = describeChanges(base?.value, theirs?.value).map(change => `  ${change}`)
  const origin = theirs === null ? 'deleted' : describeOrigin(theirs)
  return [
    'Somebody else has changed the configuration meanwhile:',
    origin,
    ...changes,
    'The text below contains these changes and yours. Save it to store both.',
  ]
}

function format(value: unknown): string {
  return `${JSON.stringify(value, undefined, 2)}\n`
}
