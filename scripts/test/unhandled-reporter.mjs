// Vitest's JSON report omits errors outside of tests, and its exit code does not name them.

import { writeFileSync } from 'node:fs'

// oxlint-disable-next-line import/no-default-export -- Vitest loads a reporter by its default export
export default class UnhandledReporter {
  onTestRunEnd(_modules, errors) {
    const messages = errors.map(error => String(error?.message ?? error))
    writeFileSync(process.env.CONCLAVE_UNHANDLED_REPORT, JSON.stringify(messages))
  }
}
