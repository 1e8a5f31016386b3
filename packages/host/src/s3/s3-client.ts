// Only this file imports Amazon's SDK. It is loaded with the first request, because that takes longer than the rest of a start.

import { createHash } from 'node:crypto'
import { stat } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import {
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
  type S3ClientConfig,
} from '@aws-sdk/client-s3'
import type { ByteRange } from '@conclave/cluster'
import { nodeClock, orAborted, UsageError } from '@conclave/core'
import { limited } from '@conclave/recipes'
import { parseKnownFiles } from '@smithy/core/config'
import { Dialects } from './dialects.ts'
import { explainCredentials } from './explain-credentials.ts'
import { NOT_S3, statusOf } from './explain-failure.ts'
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

/** `MD5` is the header `Content-MD5`. The others are headers `x-amz-checksum-*`. */
type Checksum = 'none' | 'MD5' | 'CRC32' | 'SHA256'

/** 1,000 objects must go within the time of one request, and leave some of the SDK's 50 connections to reads. */
const SINGLE_DELETES_IN_FLIGHT = 25
const RANGE_NOT_SATISFIABLE = 416
const CONNECT_TIMEOUT_MS = 10_000
/**
 * The time limit for getting credentials. It is shorter than that of a request to the store, whose timeout
 * would not name the step that hangs.
 */
const CREDENTIALS_TIMEOUT_MS = 25_000
/** The SDK prints several lines about its future releases on Node.js 20. They would break logs in JSON. */
const NO_VERSION_WARNING = 'AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'

/**
 * The requests to a bucket. The SDK makes three attempts at each, with exponential backoff, after a broken connection,
 * throttling, or an error of the server. Methods reject with the SDK's errors.
 */
export class BucketClient {
  readonly #location: S3Location
  readonly #config: S3ClientConfig
  readonly #bucket: string
  readonly #puts = new Dialects<Checksum>(['none', 'MD5', 'CRC32', 'SHA256'])
  readonly #deletes = new Dialects<Checksum | 'singly'>(['MD5', 'CRC32', 'SHA256', 'none', 'singly'])
  #present: { readonly client: S3Client; readonly stamp: string } | undefined

  constructor(location: S3Location, idleTimeoutMs: number) {
    this.#location = location
    this.#bucket = location.bucket
    this.#config = configOf(location, idleTimeoutMs, process.env)
  }

  put(key: string, data: Uint8Array, abortSignal: AbortSignal): Promise<void> {
    return this.#puts.send(async checksum => {
      const command = new PutObjectCommand({
        Bucket: this.#bucket,
        Key: key,
        Body: data,
        ...algorithmOf(checksum),
      })
      command.middlewareStack.add(next => args => next(withChecksum(args, checksum)), {
        step: 'build',
        priority: 'low',
      })
      const { ETag } = await (await this.#client()).send(command, { abortSignal })
      if (ETag === undefined) throw failure(NOT_S3)
    })
  }

  async sizeOf(key: string, abortSignal: AbortSignal): Promise<number | undefined> {
    const command = new HeadObjectCommand({ Bucket: this.#bucket, Key: key })
    try {
      return (await (await this.#client()).send(command, { abortSignal })).ContentLength
    } catch (error) {
      if (statusOf(error) === 404) return undefined
      throw error
    }
  }

  async get(key: string, abortSignal: AbortSignal, range?: ByteRange): Promise<Uint8Array | undefined> {
    const part = range && { Range: `bytes=${range.offset}-${range.offset + range.bytes - 1}` }
    const command = new GetObjectCommand({ Bucket: this.#bucket, Key: key, ...part })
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
      const { ContentRange } = await (await this.#client()).send(command, { abortSignal })
      // A server may ignore the range.
      return range === undefined || ContentRange !== undefined ? data : data!.subarray(range.offset)
    } catch (error) {
      if (range !== undefined && statusOf(error) === RANGE_NOT_SATISFIABLE) return new Uint8Array()
      // A missing bucket and a proxy's error page also have the status 404.
      if ((error as Error).name === 'NoSuchKey') return undefined
      throw error
    }
  }

  /** Takes at most 1,000 keys. */
  delete(keys: readonly string[], abortSignal: AbortSignal): Promise<void> {
    return this.#deletes.send(form =>
      form === 'singly'
        ? this.#deleteSingly(keys, abortSignal)
        : this.#deleteTogether(keys, form, abortSignal),
    )
  }

  /** A page can be empty although more pages follow. */
  async list(prefix: string, token: string | undefined, abortSignal: AbortSignal): Promise<KeyPage> {
    const input = { Bucket: this.#bucket, Prefix: prefix, Delimiter: '/', ContinuationToken: token }
    const page = await (await this.#client()).send(new ListObjectsV2Command(input), { abortSignal })
    const { Contents = [], IsTruncated, NextContinuationToken: next } = page
    if (IsTruncated === undefined || (IsTruncated && (!next || next === token))) throw failure(NOT_S3)
    return { keys: Contents.flatMap(({ Key }) => Key ?? []), nextToken: IsTruncated ? next : undefined }
  }

  close(): void {
    this.#present?.client.destroy()
  }

  async #deleteTogether(
    keys: readonly string[],
    checksum: Checksum,
    abortSignal: AbortSignal,
  ): Promise<void> {
    const Delete = { Objects: keys.map(Key => ({ Key })), Quiet: true }
    const command = new DeleteObjectsCommand({ Bucket: this.#bucket, Delete, ...algorithmOf(checksum) })
    command.middlewareStack.add(next => args => next(withChecksum(args, checksum)), {
      step: 'build',
      priority: 'low',
    })
    // The status is 200 even if no key was deleted.
    const { Errors = [] } = await (await this.#client()).send(command, { abortSignal })
    const refused = Errors.find(({ Code }) => Code !== 'NoSuchKey')
    if (refused !== undefined) throw failure(refused.Code ?? NOT_S3)
  }

  async #deleteSingly(keys: readonly string[], abortSignal: AbortSignal): Promise<void> {
    const client = await this.#client()
    const remove = (Key: string): Promise<unknown> =>
      client
        .send(new DeleteObjectCommand({ Bucket: this.#bucket, Key }), { abortSignal })
        .catch((error: unknown) => {
          if ((error as Error).name !== 'NoSuchKey') throw error
        })
    for (let at = 0; at < keys.length; at += SINGLE_DELETES_IN_FLIGHT)
      await Promise.all(keys.slice(at, at + SINGLE_DELETES_IN_FLIGHT).map(remove))
  }

  /** Gets the credentials in a step of their own. Within a request, a failure of their source would look like the bucket's. */
  async #client(): Promise<S3Client> {
    const client = await this.#clientOfPresentFiles()
    await client.config.region()
    try {
      await limited(nodeClock, 'the credentials', { timeoutMs: CREDENTIALS_TIMEOUT_MS }, limit =>
        orAborted(client.config.credentials(), limit),
      )
    } catch (error) {
      const profiles = await parseKnownFiles({ ignoreCache: true })
      throw new UsageError(explainCredentials(error, process.env, profiles))
    }
    return client
  }

  /** A client of the SDK never reads its files again. So new files need a new client, which takes over the connections. */
  async #clientOfPresentFiles(): Promise<S3Client> {
    const stamp = await stampOfCredentialFiles(process.env)
    if (this.#present?.stamp === stamp) return this.#present.client
    const requestHandler = this.#present?.client.config.requestHandler
    const config = { ...this.#config, ...(requestHandler && { requestHandler }), ignoreCache: true }
    const client = withoutVersionWarning(() => new S3Client(config))
    // The SDK also takes an endpoint from its variables and files.
    client.middlewareStack.add(
      next => args => {
        checkEncryption(args.request as HttpRequest, this.#location.allowHttp)
        return next(args)
      },
      { step: 'build' },
    )
    this.#present = { client, stamp }
    return client
  }
}

function algorithmOf(checksum: Checksum): { readonly ChecksumAlgorithm: 'CRC32' | 'SHA256' } | undefined {
  return checksum === 'none' || checksum === 'MD5' ? undefined : { ChecksumAlgorithm: checksum }
}

/** The SDK knows no MD5, and adds a CRC-32 to each `DeleteObjects`. */
function withChecksum<Args extends { readonly request: unknown }>(args: Args, checksum: Checksum): Args {
  if (algorithmOf(checksum) !== undefined) return args
  const { headers, body } = args.request as HttpRequest
  delete headers['x-amz-checksum-crc32']
  delete headers['x-amz-sdk-checksum-algorithm']
  if (checksum === 'MD5') headers['content-md5'] = createHash('md5').update(body).digest('base64')
  return args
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

/** Resolves to a string that changes when somebody writes, replaces or removes a file in which the SDK looks for credentials. */
async function stampOfCredentialFiles(env: NodeJS.ProcessEnv): Promise<string> {
  const paths = [
    env['AWS_SHARED_CREDENTIALS_FILE'] || '~/.aws/credentials',
    env['AWS_CONFIG_FILE'] || '~/.aws/config',
  ]
  return (await Promise.all(paths.map(stampOf))).join()
}

async function stampOf(path: string): Promise<string> {
  try {
    const { ino, size, ctimeNs } = await stat(path.startsWith('~/') ? join(homedir(), path.slice(2)) : path, {
      bigint: true,
    })
    return `${ino} ${size} ${ctimeNs}`
  } catch {
    return ''
  }
}
