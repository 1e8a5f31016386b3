import { formatHubUrl } from '@conclave/client'
import { hashOfToken, type Endpoint } from '@conclave/core'
import { formatPresets, newPrivateKey, newSecret, pinOfKey, type AccessRecord } from '@conclave/hub'
import { addVariables } from '../../input/add-variables.ts'
import { print } from '../../terminal/line-writer.ts'
import { ACCESS_VARIABLE, KEY_VARIABLE, type Variables } from './options.ts'

export interface Credentials {
  /** The hub's key, and the hashes of its secrets. */
  readonly variables: Variables
  /** The URLs with their comments. Only new credentials have them, because a hub keeps no secret. */
  readonly urlLines: readonly string[]
}

export function newCredentials(endpoints: readonly Endpoint[]): Credentials {
  const privateKey = newPrivateKey()
  const app = { name: 'app', scope: 'work', secret: newSecret() } as const
  const operator = { name: 'operator', scope: 'operate', secret: newSecret() } as const
  const place = { endpoints, pins: [pinOfKey(privateKey)] }
  const presets = [app, operator].map(({ secret, ...grant }) => ({ ...grant, sha256: hashOfToken(secret) }))
  return {
    variables: { [KEY_VARIABLE]: privateKey, [ACCESS_VARIABLE]: formatPresets(presets) },
    urlLines: [
      '# For applications',
      ...linesOf({ CONCLAVE_CONNECT: formatHubUrl({ ...place, ...app }) }),
      '# Only for operators, after --connect',
      ...linesOf({ CONCLAVE_OPERATOR: formatHubUrl({ ...place, ...operator }) }),
    ],
  }
}

/** The credentials of a backup. A hub needs them as variables, or it would remove the preset secrets. */
export function savedCredentials({ key, secrets }: AccessRecord): Credentials {
  const presets = formatPresets(secrets.filter(({ isPreset }) => isPreset))
  return { variables: { [KEY_VARIABLE]: key.privateKey, [ACCESS_VARIABLE]: presets }, urlLines: [] }
}

/** Quotes only a value that a shell would cut. Docker's `--env-file` keeps the quotes, and Conclave removes them from URLs. */
export function linesOf(variables: Variables): string[] {
  return Object.entries(variables).map(
    ([name, value = '']) => `${name}=${/[&\s]/.test(value) ? `'${value}'` : value}`,
  )
}

/** Prints the lines, or appends them to the file of `--add-to`. */
export async function handOut(lines: readonly string[], addTo: string | undefined): Promise<void> {
  if (addTo !== undefined) addVariables(addTo, lines)
  else for (const line of lines) await print(line)
}
