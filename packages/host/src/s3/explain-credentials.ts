import { codeOf } from '@conclave/core'
import { statusOf, wordOf } from './explain-failure.ts'

/** The settings of each profile in Amazon's files, by its name. */
export type Profiles = Readonly<Record<string, Readonly<Record<string, string | undefined>> | undefined>>

interface Source {
  /** Completes "cannot get credentials from …". */
  readonly name: string
  readonly advice: string
}

const KEYS = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'] as const
const CONTAINER_VARIABLES = ['AWS_CONTAINER_CREDENTIALS_RELATIVE_URI', 'AWS_CONTAINER_CREDENTIALS_FULL_URI']
/** The SDK gives these names to failures of any kind. */
const EMPTY_NAMES = new Set(['Error', 'CredentialsProviderError', 'ProviderError', 'Unknown'])

/**
 * Says why the SDK has found no credentials. The SDK drops the errors of most sources, so the settings must show which
 * source was meant. Like `explainFailure`, this uses only the codes of an error.
 */
export function explainCredentials(error: unknown, env: NodeJS.ProcessEnv, profiles: Profiles): string {
  const source = sourceOf(env, profiles)
  if (source === undefined) {
    const asked =
      (env['AWS_EC2_METADATA_DISABLED'] || 'false') === 'false' ? ', or give this machine a role' : ''
    return `this process has no credentials: set ${KEYS.join(' and ')}, or AWS_PROFILE${asked}`
  }
  const code = wordOf(codeOf(error) ?? (error as Error).name)
  const details = [statusOf(error), EMPTY_NAMES.has(code) ? undefined : code].filter(
    each => each !== undefined,
  )
  return `cannot get credentials from ${source.name}${details.length === 0 ? '' : ` (${details.join(' ')})`}: ${source.advice}`
}

/** Follows the order of the SDK, except that a lone key comes last: the SDK skips it. */
function sourceOf(env: NodeJS.ProcessEnv, profiles: Profiles): Source | undefined {
  const chosen = env['AWS_PROFILE']
  const ofProfile = sourceOfProfile(chosen || 'default', profiles)
  if (ofProfile !== undefined) return ofProfile
  if (env['AWS_WEB_IDENTITY_TOKEN_FILE'])
    return {
      name: 'the token in AWS_WEB_IDENTITY_TOKEN_FILE',
      advice: 'check that file, the role in AWS_ROLE_ARN and its trust policy, and the connection to STS',
    }
  const variable = CONTAINER_VARIABLES.find(name => env[name])
  if (variable !== undefined)
    return {
      name: `the container's endpoint in ${variable}`,
      advice: 'check that it answers, and that the task or pod has a role',
    }
  if (chosen) {
    const problem = profiles[chosen] === undefined ? 'have no such profile' : 'have no keys for it'
    return {
      name: `the profile '${wordOf(chosen)}' of AWS_PROFILE`,
      advice: `Amazon's files of this user ${problem}`,
    }
  }
  const missing = KEYS.filter(name => !env[name])
  return missing.length === 1 ? { name: 'the variables', advice: `set ${missing[0]}, too` } : undefined
}

function sourceOfProfile(name: string, profiles: Profiles): Source | undefined {
  const settings = profiles[name] ?? {}
  const profile = `the profile '${wordOf(name)}'`
  const login = (command: string): string => `run 'aws ${command} --profile ${wordOf(name)}'`
  if (settings['role_arn'])
    return {
      name: `the role of ${profile}`,
      advice: settings['mfa_serial']
        ? "it needs a code of MFA, so export temporary keys with 'aws configure export-credentials'"
        : "check the credentials that assume it, the role's trust policy, and the connection to STS",
    }
  if (settings['credential_process'])
    return { name: `the credential_process of ${profile}`, advice: 'run that command to see its error' }
  if (settings['sso_session'] || settings['sso_start_url'])
    return { name: `the SSO session of ${profile}`, advice: login('sso login') }
  if (settings['login_session']) return { name: `the login of ${profile}`, advice: login('login') }
  return undefined
}
