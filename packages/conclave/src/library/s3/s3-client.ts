// Only this file imports Amazon's SDK. It is loaded with the first request, because that takes longer than the rest of a start.

import { createHash } from 'node:crypto'
import {
  DeleteObjectsCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
  type S3ClientConfig,
} from '@aws-sdk/client-s3'
import { NOT_S3 } from './explain-failure.ts'
import { checkEncryption, type S3Location } from './s3-location.ts'

/** The parts of the SDK's HTTP request that this file uses. */
interface HttpRequest extends Pick<URL, 'protocol' | 'hostname'> {
  readonly headers: Record<string, string>
  readonly body: string | Uint8Array
}

export interface KeyPage {
  readonly keys: readonly string[]
  /** Absent on the last page. */
  readonly nextToken: string | undefined
}

const CONNECT_TIMEOUT_MS = 10_000
/** The SDK prints several lines about its future releases on Node.js 20. They would break logs in JSON. */
const NO_VERSION_WARNING = 'AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'

/**
 * The four requests to a bucket. The SDK makes three attempts at each, with exponential backoff, after a broken connection,
 * throttling, or an error of the server. Methods reject with the SDK's errors.
 */
export class BucketClient {
  readonly #client: S3Client
  readonly #bucket: string

  constructor(location: S3Location, idleTimeoutMs: number) {
    this.#bucket = location.bucket
    this.#client = withoutVersionWarning(() => new S3Client(configOf(location, idleTimeoutMs, process.env)))
    // The SDK also takes an endpoint from its variables and files.
    this.#client.middlewareStack.add(
      next => args => {
        checkEncryption(args.request as HttpRequest, location.allowHttp)
        return next(args)
      },
      { step: 'build' },
    )
  }

  async put(key: string, data: Uint8Array, abortSignal: AbortSignal): Promise<void> {
    const command = new PutObjectCommand({ Bucket: this.#bucket, Key: key, Body: data })
    const { ETag } = await this.#client.send(command, { abortSignal })
    if (ETag === undefined) throw failure(NOT_S3)
  }

  async get(key: string, abortSignal: AbortSignal): Promise<Uint8Array | undefined> {
    const command = new GetObjectCommand({ Bucket: this.#bucket, Key: key })
    let data: Uint8Array | undefined
    // This step runs within each attempt, so the SDK also repeats a request whose body breaks off.
    command.middlewareStack.add(
      next => async args => {
        const result = await next(args)
        data = await result.output.Body?.transformToByteArray()
        if (data === undefined || result.output.ETag === undefined) throw failure(NOT_S3)
        return result
      },
      { step: 'finalizeRequest', priority: 'low' },
    )
    try {
      await this.#client.send(command, { abortSignal })
      return data
    } catch (error) {
      // A missing bucket and a proxy's error page also have the status 404.
      if ((error as Error).name === 'NoSuchKey') return undefined
      throw error
    }
  }

  /** Takes at most 1,000 keys. */
  async delete(keys: readonly string[], abortSignal: AbortSignal): Promise<void> {
    const Delete = { Objects: keys.map(Key => ({ Key })), Quiet: true }
    const command = new DeleteObjectsCommand({ Bucket: this.#bucket, Delete })
    // This request needs a checksum. The SDK sends a CRC-32, but many servers know only the MD5.
    command.middlewareStack.add(
      next => args => {
        const { headers, body } = args.request as HttpRequest
        delete headers['x-amz-checksum-crc32']
        delete headers['x-amz-sdk-checksum-algorithm']
        headers['content-md5'] = createHash('md5').update(body).digest('base64')
        return next(args)
      },
      { step: 'build', priority: 'low' },
    )
    // The status is 200 even if no key was deleted.
    const { Errors = [] } = await this.#client.send(command, { abortSignal })
    const refused = Errors.find(({ Code }) => Code !== 'NoSuchKey')
    if (refused !== undefined) throw failure(refused.Code ?? NOT_S3)
  }

  /** A page can be empty although more pages follow. */
  async list(prefix: string, token: string | undefined, abortSignal: AbortSignal): Promise<KeyPage> {
    const input = { Bucket: this.#bucket, Prefix: prefix, Delimiter: '/', ContinuationToken: token }
    const page = await this.#client.send(new ListObjectsV2Command(input), { abortSignal })
    const { Contents = [], IsTruncated, NextContinuationToken: next } = page
    if (IsTruncated === undefined || (IsTruncated && (!next || next === token))) throw failure(NOT_S3)
    return { keys: Contents.flatMap(({ Key }) => Key ?? []), nextToken: IsTruncated ? next : undefined }
  }

  close(): void {
    this.#client.destroy()
  }
}

export function configOf(
  location: S3Location,
  idleTimeoutMs: number,
  env: NodeJS.ProcessEnv,
): S3ClientConfig {
  const endpoint = location.endpoint ?? (env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL'] || undefined)
  // Without a region, the SDK asks the metadata service of EC2, which knows nothing about other servers.
  const region =
    location.region ??
    (env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || (endpoint === undefined ? undefined : 'us-east-1'))
  return {
    ...(endpoint !== undefined && { endpoint }),
    ...(region !== undefined && { region }),
    // Few servers besides Amazon's have a host name for each bucket.
    forcePathStyle: location.pathStyle ?? endpoint !== undefined,
    // Many servers reject the SDK's further checksums. The signature already covers the SHA-256 of each upload.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    // With this header, each large upload would open a new connection.
    expectContinueHeader: false,
    requestHandler: { connectionTimeout: CONNECT_TIMEOUT_MS, socketTimeout: idleTimeoutMs },
  }
}

function withoutVersionWarning<T>(create: () => T): T {
  const earlier = process.env[NO_VERSION_WARNING]
  process.env[NO_VERSION_WARNING] = 'true'
  try {
    return create()
  } finally {
    if (earlier === undefined) delete process.env[NO_VERSION_WARNING]
    else process.env[NO_VERSION_WARNING] = earlier
  }
}

function failure(code: string): Error {
  return Object.assign(new Error(code), { code })
}
