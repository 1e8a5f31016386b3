/* oxlint-disable no-console -- the tests read what these tasks print */
const ERRORS = ['500 after charging', 'the connection was reset', '409 duplicate']

export function charge({ order, failures = 3, hasProgress = true }, { attempt, log, progress }) {
  log(`charging ${order}`)
  if (hasProgress) progress({ attempt })
  if (attempt <= failures) throw new Error(ERRORS[attempt - 1])
  return 'paid'
}

export function crashes() {
  console.log('last words \u001b[2J')
  process.exit(3)
}
