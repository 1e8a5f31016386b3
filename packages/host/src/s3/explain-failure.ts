import { codeOf, messageOf, UsageError } from '@conclave/core'

/** A request to S3, by the permission that it needs. */
export type Permission = 's3:GetObject' | 's3:PutObject' | 's3:DeleteObject' | 's3:ListBucket'

/** What the SDK adds to an error. */
interface SdkFailure {
  readonly name?: string
  readonly $response?: { readonly statusCode?: number; readonly headers?: Record<string, string> }
}

/** The server has answered with success, but not as S3 does. */
export const NOT_S3 = 'NotS3'

const WRONG_CREDENTIALS = 'it does not accept the credentials'
const THROTTLED = 'it throttles the requests'
const WRONG_REGION = 'the bucket is in another region: name it with region= in the URL of the store'

const MEANINGS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    NoSuchBucket: 'the bucket does not exist',
    InvalidAccessKeyId: WRONG_CREDENTIALS,
    SignatureDoesNotMatch: WRONG_CREDENTIALS,
    InvalidToken: WRONG_CREDENTIALS,
    ExpiredToken: 'the credentials have expired',
    RequestTimeTooSkewed: 'the clock of this machine is wrong',
    SlowDown: THROTTLED,
    TooManyRequests: THROTTLED,
    PermanentRedirect: WRONG_REGION,
    AuthorizationHeaderMalformed: WRONG_REGION,
    InvalidObjectState: 'a lifecycle rule has archived the object',
    ECONNREFUSED: 'it refuses connections',
    ECONNRESET: 'it has closed the connection',
    EPIPE: 'it has closed the connection',
    ENOTFOUND: 'its host name is unknown',
    TimeoutError: 'it does not answer',
    [NOT_S3]: 'its answer is not that of an S3 server',
  }),
)

/**
 * Says why a request has failed. It uses only codes: the texts of servers and of the SDK can quote an access key, a
 * session token, or the output of a `credential_process`.
 */
export function explainFailure(error: unknown, permission: Permission): string {
  if (error instanceof UsageError) return error.message
  const { name, $response: response } = error as SdkFailure
  if (messageOf(error) === 'Region is missing')
    return 'its region is unknown: name it with region= in the URL of the store'
  const code = wordOf(codeOf(error) ?? name)
  const status = response?.statusCode
  const region = response?.headers?.['x-amz-bucket-region']
  const details = [status, code === NOT_S3 ? undefined : code].filter(each => each !== undefined).join(' ')
  const meaning = MEANINGS.get(code) ?? meaningOf(code, status, permission)
  if (meaning === WRONG_REGION && region !== undefined)
    return `${meaning.replace('region=', `region=${wordOf(region)}`)} (${details})`
  return details === '' ? meaning : `${meaning} (${details})`
}

export function statusOf(error: unknown): number | undefined {
  return (error as SdkFailure).$response?.statusCode
}

/** Whether the failure has a known cause that no other form of the request avoids, such as a wrong key or bucket. */
export function isAboutAccess(error: unknown): boolean {
  return MEANINGS.has((error as SdkFailure).name ?? '')
}

function meaningOf(code: string, status: number | undefined, permission: Permission): string {
  if (code === 'AccessDenied' || status === 403) {
    // Without `s3:ListBucket`, S3 also answers so for an object that does not exist.
    return `the credentials need ${permission}${permission === 's3:GetObject' ? ' and s3:ListBucket' : ''}`
  }
  if (/CERT|SELF_SIGNED|UNABLE_TO_VERIFY/.test(code))
    return 'its certificate is not trusted: name its authority in NODE_EXTRA_CA_CERTS'
  return 'a request has failed'
}

/** Returns a text that cannot carry more than a code or a name. */
export function wordOf(text: string | undefined): string {
  return text !== undefined && /^[\w.-]{1,64}$/.test(text) ? text : 'Unknown'
}
