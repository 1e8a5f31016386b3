export interface Contender {
  readonly name: string
  /** Returns the figures of one round, in the order of the columns. */
  readonly measure: () => Promise<readonly number[]>
}

export interface Table {
  readonly title: string
  readonly columns: readonly string[]
  readonly rounds: number
}

const NAME_WIDTH = 32
const COLUMN_WIDTH = 36

/** Measures the contenders in turns, so that a machine that changes its speed affects them alike. Prints a table. */
export async function takeTurns(table: Table, contenders: readonly Contender[]): Promise<void> {
  const results = contenders.map(({ name }) => ({ name, rounds: [] as (readonly number[])[] }))
  for (let round = 0; round < table.rounds; round++)
    for (const [i, { measure }] of contenders.entries()) results[i]!.rounds.push(await measure())
  printRounds(table, results)
}

export function printRounds(
  { title, columns, rounds: count }: Table,
  results: readonly { readonly name: string; readonly rounds: readonly (readonly number[])[] }[],
): void {
  console.log(`\n${title}: the median of ${count} rounds, and the range`)
  printRow('', columns)
  for (const { name, rounds } of results) {
    const cells = columns.map((_, column) => summaryOf(rounds.map(figures => figures[column]!)))
    printRow(name, cells)
  }
}

export function medianOf(figures: readonly number[]): number {
  return figures.toSorted((a, b) => a - b)[figures.length >> 1]!
}

export function format(figure: number): string {
  return figure.toLocaleString('en-GB', { maximumFractionDigits: figure < 100 ? 1 : 0 })
}

function summaryOf(figures: readonly number[]): string {
  return `${format(medianOf(figures))} (${format(Math.min(...figures))} to ${format(Math.max(...figures))})`
}

function printRow(name: string, cells: readonly string[]): void {
  console.log(name.padEnd(NAME_WIDTH) + cells.map(cell => cell.padStart(COLUMN_WIDTH)).join(''))
}
