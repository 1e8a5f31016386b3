/** Consecutive rounds share the machine's slow phases. So the interval uses the means of this many blocks of rounds. */
const MAX_BLOCKS = 15
/** The 97.5 % quantiles of Student's t distribution, for 1 to 14 degrees of freedom. */
const T_QUANTILES = [12.71, 4.3, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26, 2.23, 2.2, 2.18, 2.16, 2.14]

export interface RatioInterval {
  readonly ratio: number
  readonly low: number
  readonly high: number
}

/** Returns the geometric mean of the ratios, with its 95 % confidence interval. A single ratio has no bounds. */
export function ratioInterval(ratios: readonly number[]): RatioInterval {
  const logs = ratios.map(Math.log)
  const count = Math.min(MAX_BLOCKS, logs.length)
  const startOf = (block: number): number => Math.floor((block * logs.length) / count)
  const blocks = Array.from({ length: count }, (_, i) => meanOf(logs.slice(startOf(i), startOf(i + 1))))
  const mean = meanOf(blocks)
  const standardError = Math.sqrt(meanOf(blocks.map(block => (block - mean) ** 2)) / (count - 1))
  const margin = count > 1 ? T_QUANTILES[count - 2]! * standardError : Infinity
  return { ratio: Math.exp(mean), low: Math.exp(mean - margin), high: Math.exp(mean + margin) }
}

function meanOf(figures: readonly number[]): number {
  return figures.reduce((sum, figure) => sum + figure, 0) / figures.length
}
