import { copyOf } from '../lend.ts'
import { isSame, partAt, snapshotOf, type Snapshot } from './value-snapshot.ts'

type Path = readonly string[]

/** An update whose text is about to be stored. */
export interface Update {
  /** The JSON before and after the update. */
  readonly stored: string
  readonly written: string
  /** The argument and the result of the user's function. */
  readonly known: Snapshot
  readonly next: Snapshot
  /** Applies the schema. */
  readonly read: (json: unknown) => Promise<Snapshot>
  readonly change: (value: unknown) => unknown
}

/** A changed number that the schema converts. `gain` is what one unit of input adds to the output. */
interface Suspect {
  readonly path: Path
  readonly gain: number
}

/**
 * Finds a field whose new value is still output of the schema, which would convert it a second time.
 *
 * If the schema turns seconds into milliseconds, `timeout += 1000` is such a mistake, while `timeout = 6000` and
 * `timeout = timeout / 1000 + 1` are right. The results do not tell them apart. So this calls the function with slightly
 * greater numbers, and sees whether its result follows them in the unit of the output.
 */
export async function findDoubleConversion(update: Update): Promise<Path | undefined> {
  const { known, next, read, written } = update
  const [before, input] = [snapshotOf(JSON.parse(update.stored)), snapshotOf(JSON.parse(written))]
  const output = await read(JSON.parse(written))
  const suspects: Suspect[] = []
  for (const path of differingLeaves(next, known)) {
    const [now, result, old, oldInput] = [next, output, known, before].map(each => valueAt(each, path))
    if (valueAt(input, path) !== now || result === now || typeof result !== typeof now) continue
    const convert = (value: unknown): Promise<unknown> =>
      read(withValue(JSON.parse(written), path, value)).then(
        each => valueAt(each, path),
        () => undefined,
      )
    // A schema that only trims, rounds, limits or sorts does no harm the second time.
    if (isOnlySorted(input, output, path) || (await convert(result)) === result) continue
    if (typeof now === 'string' && typeof old === 'string' && old !== '') {
      if (now.includes(old) && (await convert(old)) !== old) return path
    } else if (typeof now === 'number') {
      const gain =
        Number(await convert(now + 1)) - Number(result) || Number(result) - Number(await convert(now - 1))
      // If the schema only adds an offset, both units have the same steps.
      const isOffset = Math.abs(Math.abs(gain) - 1) < 1e-6
      if (isOffset && !(Math.abs(now - Number(old)) < Math.abs(now - Number(oldInput)))) continue
      if (Math.abs(gain) > 0) suspects.push({ path, gain: isOffset ? 1 : Math.abs(gain) })
    }
  }
  if (suspects.length === 0) return undefined
  const converted = [...differingLeaves(known, before)].filter(path => partAt(before, path) !== undefined)
  return findFollower(update, suspects, converted)
}

/** The new value can also stem from another of the `converted` fields. */
async function findFollower(
  { stored, known, next, read, change }: Update,
  suspects: readonly Suspect[],
  converted: readonly Path[],
): Promise<Path | undefined> {
  const step = Math.max(...suspects.map(({ gain }) => gain))
  const resultAfter = async (steps: number): Promise<Snapshot | undefined> => {
    let value = copyOf((await read(JSON.parse(stored))).value)
    for (const path of [...converted, ...suspects.map(suspect => suspect.path)]) {
      const old = valueAt(known, path)
      if (typeof old === 'number') value = withValue(value, path, old + steps * step)
    }
    return (async () => snapshotOf(await change(value)))().catch(() => undefined)
  }
  // The last call gets the true value, because the function may note what it has seen.
  const [far, near, again] = [await resultAfter(2), await resultAfter(1), await resultAfter(0)]
  return suspects.find(({ path, gain }) => {
    const numberIn = (result: Snapshot | undefined): number => Number(result && valueAt(result, path))
    const isRepeatable = numberIn(again) === numberIn(next)
    const isLeftAlone = numberIn(near) === numberIn(known) + step
    const slopes = [numberIn(near) - numberIn(next), numberIn(far) - numberIn(near)].map(
      rise => Math.abs(rise) / step,
    )
    const isInOutputUnit = (slope: number): boolean =>
      slope > 0 && Math.abs(Math.log(slope)) <= Math.abs(Math.log(slope * gain))
    return isRepeatable && !isLeftAlone && slopes.every(isInOutputUnit)
  })?.path
}

function* differingLeaves(part: Snapshot, other: Snapshot | undefined, path: Path = []): Generator<Path> {
  if (isSame(part, other)) return
  if (part.kind === 'leaf') yield path
  for (const [key, child] of part.children)
    yield* differingLeaves(child, other?.children.get(key), [...path, key])
}

/** Whether the schema only puts the elements of an enclosing array into another order. */
function isOnlySorted(input: Snapshot, output: Snapshot, path: Path): boolean {
  return path.some((_, depth) => {
    const [given, sorted] = [input, output].map(whole => partAt(whole, path.slice(0, depth))!)
    const valuesIn = ({ children }: Snapshot): unknown[] =>
      [...children.values()].map(each => valueAt(each, path.slice(depth + 1)))
    const values = new Set(valuesIn(given!))
    return given!.kind === 'array' && valuesIn(sorted!).every(value => values.has(value))
  })
}

function valueAt(whole: Snapshot, path: Path): unknown {
  return partAt(whole, path)?.value
}

/** Modifies `whole`, unless the path is empty. */
function withValue(whole: unknown, [key, ...rest]: Path, value: unknown): unknown {
  if (key === undefined) return value
  Reflect.set(whole as object, key, withValue(Reflect.get(whole as object, key), rest, value))
  return whole
}
