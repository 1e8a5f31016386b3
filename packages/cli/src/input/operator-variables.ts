import { warn } from '../terminal/output.ts'

/**
 * The variables with an operator's rights. `conclave hub init` prints them together with the URL for
 * applications, so they often share a file.
 */
export const OPERATOR_VARIABLES = [
  'CONCLAVE_OPERATOR',
  'CONCLAVE_HUB_KEY',
  'CONCLAVE_HUB_ACCESS',
  'CONCLAVE_HUB_SECRET',
]

/** Call this before the code of an application runs. It keeps that code from the rights of an operator. */
export function withholdOperatorVariables(): void {
  const names = OPERATOR_VARIABLES.filter(name => process.env[name] !== undefined)
  for (const name of names) delete process.env[name]
  if (names.length > 0)
    warn(
      `tasks and programs do not get ${names.join(', ')}; only a hub or its operator should have such variables`,
    )
}
