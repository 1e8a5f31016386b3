import { messageOf } from '@conclave/core'
import { InvalidConfigError } from './config-errors.ts'
import { validate } from './config-value.ts'
import { findDoubleConversion } from './double-conversion.ts'
import { spelledAs } from './json-members.ts'
import { JsonPatch } from './json-patch.ts'
import type { StandardSchemaV1 } from './standard-schema.ts'
import { isSame, partAt, snapshotOf, type Snapshot } from './value-snapshot.ts'

/** Returns the stored JSON with only the changes of `change`. Rejects with `InvalidConfigError` if that is impossible. */
export async function updatedText<T>(
  path: string,
  schema: StandardSchemaV1<unknown, T> | undefined,
  stored: string,
  change: (value: T) => unknown,
): Promise<string> {
  const read = async (json: unknown): Promise<Snapshot> => snapshotOf(await validate(path, schema, json))
  const known = await read(JSON.parse(stored))
  const next = await change(known.value as T)
  const text = stored.trim()
  const attempt = async (defaults: 'omit' | 'write'): Promise<string> => {
    let patch: JsonPatch
    try {
      patch = new JsonPatch({ text, known }, snapshotOf(next), defaults)
    } catch (cause) {
      throw new InvalidConfigError(path, [{ message: messageOf(cause) }], cause)
    }
    const written = patch.text
    if (written === undefined) throw new InvalidConfigError(path, [{ message: `JSON has no ${typeof next}` }])
    const field = await findHarmedField(patch, written, read)
    if (field === undefined) return stored.replace(text, () => written)
    const message = 'an update cannot trace this part to the stored JSON, so store the whole value with set'
    throw new InvalidConfigError(path, [{ message, path: field }])
  }
  // The default of a whole object no longer applies once a field of it is stored.
  const written = await attempt('omit').catch(() => attempt('write'))
  if (schema === undefined) return written
  const field = await findDoubleConversion({
    stored,
    written,
    known,
    next: snapshotOf(next),
    read,
    change: value => change(value as T),
  })
  if (field === undefined) return written
  const message =
    "the new value stems from the schema's output, and the schema would convert it again: assign it in the stored unit or form"
  throw new InvalidConfigError(path, [{ message, path: field }])
}

/** Writes an edited copy of the stored JSON. Unchanged numbers keep their digits. */
export function editedText(stored: string, value: unknown): string {
  const source = { text: stored.trim(), known: snapshotOf(JSON.parse(stored)) }
  return spelledAs(new JsonPatch(source, snapshotOf(value), 'write').text, value)
}

/** Finds a field that would change although it is untouched, or whose change no reader would see. */
async function findHarmedField(
  patch: JsonPatch,
  text: string,
  read: (json: unknown) => Promise<Snapshot>,
): Promise<readonly string[] | undefined> {
  const after = await read(JSON.parse(text))
  for (const { path, known } of patch.assumed) {
    if (isSame(partAt(after, path), known)) continue
    const parent = partAt(after, path.slice(0, -1))
    if (parent?.kind !== 'array' || ![...parent.children.values()].some(each => isSame(each, known)))
      return path
  }
  for (const { path, known } of patch.added) {
    if (!isSame(partAt(after, path), known)) continue
    // The new input may just equal the default. Only a schema that ignores the field also takes nonsense there.
    const probe = snapshotOf(JSON.parse(text))
    Reflect.set(partAt(probe, path.slice(0, -1))!.value as object, path.at(-1)!, [[{}]])
    if (isSame(await read(probe.value).catch(() => undefined), after)) return path
  }
  return patch.untraceable[0]
}
