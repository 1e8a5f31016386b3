const { CONCLAVE_SEED = 0, CONCLAVE_SEEDS } = process.env

/** `npm test` derives this seed from the sources and prints it, so each change explores new histories. */
export const FIRST_SEED = Number(CONCLAVE_SEED)

/** Returns `count` fresh seeds, or as many as `CONCLAVE_SEEDS` asks for. Add a seed that has found a bug to `kept`. */
export function seeds(count: number, kept: readonly number[] = []): number[] {
  const fresh = Array.from({ length: Number(CONCLAVE_SEEDS ?? count) }, (_, index) => FIRST_SEED + index)
  return CONCLAVE_SEEDS === undefined ? [...new Set([...kept, ...fresh])] : fresh
}
