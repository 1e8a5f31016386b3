export const twice = value => value + value

export function fail() {
  throw new RangeError('out of paper')
}

export function talk(text, { log }) {
  log(text)
}

export async function mapTwice(values, { map }) {
  const job = await map('all', 'twice', values)
  const results = []
  for await (const { value } of job.results({ ordered: true })) results.push(value)
  return results
}
