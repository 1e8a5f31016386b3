import { randomBytes } from 'node:crypto'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { devNull } from 'node:os'
import { join } from 'node:path'
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  paginateListObjectsV2,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3'
import { eventually, freePort, TemporaryFolder, TestProcess } from '@conclave/testing'

/** Tests load this file from its source, and benchmarks from `dist`. */
const ROOT = join(createRequire(import.meta.url).resolve('@conclave/testing'), '../../../..')
const WEED = join(ROOT, '.cache/programs/seaweedfs/run/weed')

const HOST = '127.0.0.1'
const BUCKET = 'conclave'
const SERVICES = ['master', 'volume', 'filer', 's3']
/** A bucket takes seven volumes at a time. Their files grow only with their content. */
const VOLUMES = { count: 64, megabytes: 1_024 }

/** Keeps Amazon's SDK from the metadata service of a cloud, and from the user's own account. */
export const ISOLATED_SDK: Readonly<Record<string, string>> = {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONTAINER_CREDENTIALS_FULL_URI: '',
  AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: '',
  AWS_WEB_IDENTITY_TOKEN_FILE: '',
  AWS_CONFIG_FILE: devNull,
  AWS_SHARED_CREDENTIALS_FILE: devNull,
  AWS_PROFILE: '',
  AWS_SESSION_TOKEN: '',
}

interface Key {
  readonly accessKey: string
  readonly secretKey: string
}

/**
 * SeaweedFS on the loopback address, with one bucket. Tests need the tag `seaweedfs`, and benchmarks call `provide('seaweedfs')`.
 * Until its disposal, `process.env` contains `env`. So this process, and the threads and processes that it starts, can use it.
 */
export class S3Server implements AsyncDisposable {
  /** The credentials. They may read, write and list the bucket, and nothing else. */
  readonly env: Readonly<Record<string, string>>
  readonly endpoint: string
  /** A Unix socket for the same requests, which network namespaces can reach. */
  readonly socket: string
  readonly #folder = new TemporaryFolder()
  readonly #ports: ReadonlyMap<string, number>
  readonly #earlierEnv: readonly (readonly [string, string | undefined])[]
  readonly #admin: S3Client
  #process: TestProcess | undefined

  private constructor(ports: ReadonlyMap<string, number>) {
    const [admin, user] = [newKey(), newKey()]
    this.#ports = ports
    this.endpoint = `http://${HOST}:${ports.get('s3.port')}`
    this.socket = this.#pathOf('s3.sock')
    this.env = {
      ...ISOLATED_SDK,
      AWS_ACCESS_KEY_ID: user.accessKey,
      AWS_SECRET_ACCESS_KEY: user.secretKey,
      AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED: 'true',
    }
    this.#earlierEnv = Object.keys(this.env).map(name => [name, process.env[name]])
    Object.assign(process.env, this.env)
    const identities = [
      { name: 'admin', credentials: [admin], actions: ['Admin'] },
      { name: 'user', credentials: [user], actions: ['Read', 'Write', 'List'] },
    ]
    writeFileSync(this.#pathOf('s3.json'), JSON.stringify({ identities }))
    mkdirSync(this.#pathOf('data'))
    this.#admin = new S3Client({
      endpoint: this.endpoint,
      region: 'us-east-1',
      forcePathStyle: true,
      maxAttempts: 1,
      credentials: { accessKeyId: admin.accessKey, secretAccessKey: admin.secretKey },
    })
  }

  static async start(): Promise<S3Server> {
    const ports = new Map<string, number>()
    for (const flag of SERVICES.flatMap(service => [`${service}.port`, `${service}.port.grpc`])) {
      let port = await freePort()
      while ([...ports.values()].includes(port)) port = await freePort()
      ports.set(flag, port)
    }
    const server = new S3Server(ports)
    try {
      server.#spawn()
      await server.#until(() => server.#admin.send(new CreateBucketCommand({ Bucket: BUCKET })))
      await server.#untilWritable()
      return server
    } catch (error) {
      await server[Symbol.asyncDispose]()
      throw error
    }
  }

  get pid(): number {
    return this.#process!.pid
  }

  /** The setting of a cluster's store. */
  url(prefix: string, bucket: string = BUCKET): string {
    return `s3://${bucket}/${prefix}?endpoint=${this.endpoint}`
  }

  /** All objects below a prefix, with names that are relative to it. */
  async objects(prefix: string): Promise<{ name: string; bytes: number }[]> {
    const objects: { name: string; bytes: number }[] = []
    const input = { Bucket: BUCKET, Prefix: `${prefix}/` }
    for await (const { Contents = [] } of paginateListObjectsV2({ client: this.#admin }, input))
      for (const { Key = '', Size = 0 } of Contents)
        objects.push({ name: Key.slice(input.Prefix.length), bytes: Size })
    return objects
  }

  /** Kills the server. Its data stay. */
  async stop(): Promise<void> {
    await this.#process?.kill()
  }

  /** Starts the server again, with the same port and data. Resolves when it accepts objects. */
  async restart(): Promise<void> {
    await this.stop()
    this.#spawn()
    await this.#untilWritable()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
    this.#admin.destroy()
    for (const [name, value] of this.#earlierEnv) {
      if (value === undefined) delete process.env[name]
      else process.env[name] = value
    }
    // No flag moves these sockets.
    for (const service of SERVICES)
      rmSync(`/tmp/seaweedfs-${service}-grpc-${this.#ports.get(`${service}.port.grpc`)}.sock`, {
        force: true,
      })
    await this.#folder.remove()
  }

  #spawn(): void {
    const flags = {
      dir: this.#pathOf('data'),
      ip: HOST,
      'ip.bind': HOST,
      ...Object.fromEntries(this.#ports),
      'master.telemetry': false,
      'master.peers': 'none',
      'master.electionTimeout': '1s',
      'master.volumeSizeLimitMB': VOLUMES.megabytes,
      'volume.max': VOLUMES.count,
      'filer.localSocket': this.#pathOf('filer.sock'),
      s3: true,
      's3.config': this.#pathOf('s3.json'),
      's3.localSocket': this.socket,
      's3.iam': false,
      's3.port.iceberg': 0,
    }
    const args = Object.entries(flags).map(([name, value]) => `-${name}=${value}`)
    // It would read settings in the home folder, and make an administrator of the credentials in its variables.
    const env = { HOME: this.#folder.path, AWS_ACCESS_KEY_ID: '', AWS_SECRET_ACCESS_KEY: '' }
    const options = { name: 'SeaweedFS', cwd: this.#folder.path, env }
    this.#process = new TestProcess(WEED, ['-logtostderr', 'server', ...args], options)
  }

  #untilWritable(): Promise<void> {
    const probe = { Bucket: BUCKET, Key: 'probe' }
    return this.#until(async () => {
      await this.#admin.send(new PutObjectCommand({ ...probe, Body: randomBytes(4_096) }))
      await (await this.#admin.send(new GetObjectCommand(probe))).Body?.transformToByteArray()
      return this.#admin.send(new DeleteObjectCommand(probe))
    })
  }

  async #until(request: () => Promise<unknown>): Promise<void> {
    const process = this.#process!
    const options = { what: 'the start of SeaweedFS', everyMs: 200, timeoutMs: 180_000 }
    await eventually(() => !process.isRunning || request(), options)
    if (!process.isRunning) throw new Error(`SeaweedFS has ended: ${process.stderr}`)
  }

  #pathOf(name: string): string {
    return join(this.#folder.path, name)
  }
}

function newKey(): Key {
  return { accessKey: randomBytes(10).toString('hex'), secretKey: randomBytes(20).toString('hex') }
}
