import { isIP } from 'node:net'
import { isLoopback, UsageError } from '@conclave/core'

/** The parts of `s3://bucket/prefix?endpoint=URL&region=NAME&pathStyle=false&allowHttp=true`. */
export interface S3Location {
  readonly bucket: string
  /** Empty, or ends with a slash. */
  readonly prefix: string
  readonly endpoint: string | undefined
  readonly region: string | undefined
  /** Whether the bucket is part of the path, and not of the host name. Absent: only with an endpoint. */
  readonly pathStyle: boolean | undefined
  readonly allowHttp: boolean
}

const PARAMETERS = ['endpoint', 'region', 'pathStyle', 'allowHttp']
const FORM = /^s3:\/\/([^/?]*)\/?([^?]*)(?:\?(.*))?$/s
/** Amazon's rule is stricter, but its old buckets and other servers also have capitals and underscores. */
const BUCKET = /^[a-z\d][\w.-]{1,253}[a-z\d]$/i
const FOLDER = /^(?!\.\.?$)[\w.=-]+$/
/** A key has at most 1,024 bytes, and the names of the objects need some of them. */
const MAX_PREFIX_CHARS = 512

const NO_CREDENTIALS =
  'the URL of a store must not contain credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE'

/** Throws `UsageError`. No message repeats the URL, because a wrong one may contain a secret. */
export function parseS3Location(url: string): S3Location {
  if (/@|%40/.test(url)) throw new UsageError(NO_CREDENTIALS)
  const [, bucket = '', path = '', query = ''] = FORM.exec(url) ?? []
  if (!BUCKET.test(bucket))
    throw new UsageError("the URL of the store names no bucket: write 's3://bucket/prefix'")
  const parameters = parametersOf(query)
  const allowHttp = flagOf(parameters, 'allowHttp') ?? false
  const [endpoint, region] = [parameters.get('endpoint'), parameters.get('region')]
  if (region !== undefined && !/^[a-z\d][a-z\d-]{0,62}$/i.test(region))
    throw new UsageError("the region of the store must be a name such as 'eu-west-1'")
  return {
    bucket,
    prefix: prefixOf(path),
    endpoint: endpoint === undefined ? undefined : endpointOf(endpoint, allowHttp),
    region,
    pathStyle: flagOf(parameters, 'pathStyle'),
    allowHttp,
  }
}

/** Throws `UsageError` if tasks would leave this machine without encryption, and the user has not allowed that. */
export function checkEncryption(
  { protocol, hostname }: Pick<URL, 'protocol' | 'hostname'>,
  allowHttp: boolean,
): void {
  const host = hostname.replace(/^\[(.*)\]$/, '$1')
  const isLocal = host === 'localhost' || (isIP(host) !== 0 && isLoopback(host))
  if (protocol === 'https:' || isLocal || allowHttp) return
  throw new UsageError(
    `the store at ${hostname} would get tasks without encryption: use https, or add allowHttp=true to the URL of the store`,
  )
}

function parametersOf(query: string): ReadonlyMap<string, string> {
  const parameters = new Map<string, string>()
  for (const [name, value] of new URLSearchParams(query)) {
    if (/key|secret|token|password|credential|signature/i.test(name)) throw new UsageError(NO_CREDENTIALS)
    if (!PARAMETERS.includes(name))
      throw new UsageError(`the URL of the store has an unknown parameter: use ${PARAMETERS.join(', ')}`)
    if (parameters.has(name)) throw new UsageError(`the URL of the store has the parameter ${name} twice`)
    parameters.set(name, value)
  }
  return parameters
}

function flagOf(parameters: ReadonlyMap<string, string>, name: string): boolean | undefined {
  const value = parameters.get(name)
  if (value === undefined) return undefined
  if (value === 'true' || value === 'false') return value === 'true'
  throw new UsageError(`${name} in the URL of the store must be true or false`)
}

function prefixOf(path: string): string {
  if (path === '') return ''
  const folders = path.replace(/\/$/, '')
  if (folders.length <= MAX_PREFIX_CHARS && folders.split('/').every(name => FOLDER.test(name)))
    return `${folders}/`
  throw new UsageError(
    `the prefix of the store must be a path of at most ${MAX_PREFIX_CHARS} letters, digits and the signs - _ . =`,
  )
}

function endpointOf(text: string, allowHttp: boolean): string {
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (url === undefined || !/^https?:$/.test(url.protocol) || /[?#]/.test(text))
    throw new UsageError("the endpoint of the store must be a URL such as 'https://s3.example.com:9000'")
  checkEncryption(url, allowHttp)
  return url.href.replace(/\/$/, '')
}
