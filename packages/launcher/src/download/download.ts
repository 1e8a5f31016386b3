import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import http, { type Agent, type IncomingMessage } from 'node:http'
import https from 'node:https'
import type { Socket } from 'node:net'
import tls from 'node:tls'
import { codeOf, orAborted, UsageError } from '@conclave/core'
import { HttpProxyAgent } from 'http-proxy-agent'
import { HttpsProxyAgent } from 'https-proxy-agent'
import { explainDownload, SILENT, type Progress } from './explain-download.ts'
import { readNpmSettings } from './npm-settings.ts'
import { proxyFor, type NpmSettings } from './proxy.ts'

/**
 * How long a download may be silent. A proxy that scans for viruses sends nothing until it has the whole
 * file. The value is npm's `fetch-timeout`.
 */
const SILENCE_MS = 300_000
const MAX_REDIRECTS = 20
const REDIRECTS = new Set([301, 302, 303, 307, 308])

interface RequestOptions {
  readonly ca: string[] | undefined
  readonly signal: AbortSignal
  readonly silenceMs: number
}

/**
 * Downloads a file with the proxy and the authorities that npm would use. Rejects with a `UsageError` that names the
 * failed step. Its cause has the `status` of the answer, if one has come.
 */
export async function download(
  address: string,
  signal: AbortSignal,
  silenceMs: number = SILENCE_MS,
): Promise<Buffer> {
  const npm = readNpmSettings(process.env, process.cwd())
  let url = httpUrl(address)
  for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
    const progress: Progress = { url, proxy: proxyFor(url, npm, process.env), bytes: 0 }
    const isSecure = url.protocol === 'https:' || progress.proxy?.url.protocol === 'https:'
    const ca = isSecure ? authoritiesOf(npm) : undefined
    const answer = await request(progress, { ca, signal, silenceMs })
    if (typeof answer !== 'string') return answer
    url = httpUrl(answer, url)
  }
  throw new UsageError(`${url.host} redirects more than ${MAX_REDIRECTS} times`)
}

function httpUrl(text: string, base?: URL): URL {
  const url = URL.canParse(text, base?.href) ? new URL(text, base) : undefined
  if (url !== undefined && /^https?:$/.test(url.protocol)) return url
  throw new UsageError(base === undefined ? 'that is no HTTP URL' : `${base.host} redirects to no HTTP URL`)
}

/** Resolves to the content, or to the target of a redirect. */
async function request(
  progress: Progress,
  { ca, signal, silenceMs }: RequestOptions,
): Promise<Buffer | string> {
  const ending = new AbortController()
  const end = AbortSignal.any([signal, ending.signal])
  const silence = setTimeout(() => ending.abort({ code: SILENT }), silenceMs)
  const receive = async (): Promise<Buffer | string | undefined> => {
    const response = await responseTo(progress, ca, end)
    const { statusCode = 0, headers } = response
    progress.status = statusCode
    if (REDIRECTS.has(statusCode) && isOfServer(progress)) return headers.location
    if (statusCode < 200 || statusCode > 299) return undefined
    const chunks: Buffer[] = []
    for await (const chunk of response as AsyncIterable<Buffer>) {
      silence.refresh()
      chunks.push(chunk)
      progress.bytes += chunk.length
    }
    return Buffer.concat(chunks)
  }
  let failure: unknown
  try {
    const answer = await orAborted(receive(), end)
    if (answer !== undefined) return answer
  } catch (error) {
    signal.throwIfAborted()
    failure = error
  } finally {
    clearTimeout(silence)
    ending.abort()
  }
  throw new UsageError(explainDownload(progress, failure), {
    status: isOfServer(progress) ? progress.status : undefined,
  })
}

/** If a proxy refuses the tunnel, its own answer takes the place of the server's. */
function isOfServer({ tunnelStatus = 200 }: Progress): boolean {
  return tunnelStatus === 200
}

function responseTo(
  progress: Progress,
  ca: string[] | undefined,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const { url, proxy } = progress
  const isSecure = url.protocol === 'https:'
  const options = { ca, signal }
  // With `false`, Node.js leaves its global agent alone, which may have a proxy of its own.
  const agent: Agent | false =
    proxy !== undefined &&
    (isSecure ? new TunnelAgent(proxy.url, options) : new ForwardingAgent(proxy.url, options))
  return new Promise((resolve, reject) => {
    const client = isSecure ? https : http
    client
      .get(url, { ...options, agent, headers: { 'user-agent': 'conclave' } }, resolve)
      .on('proxyConnect', ({ statusCode }: { statusCode: number }) => (progress.tunnelStatus = statusCode))
      .on('error', reject)
  })
}

class TunnelAgent extends HttpsProxyAgent<string> {
  override connect(...args: Parameters<HttpsProxyAgent<string>['connect']>): Promise<Socket> {
    return super.connect(...args).then(afterHandshake)
  }
}

class ForwardingAgent extends HttpProxyAgent<string> {
  override connect(...args: Parameters<HttpProxyAgent<string>['connect']>): Promise<Socket> {
    return super.connect(...args).then(afterHandshake)
  }
}

/** Node.js 26 resets a socket that has unread data when its request gets it, even if the data belong to the TLS handshake. */
async function afterHandshake(socket: Socket): Promise<Socket> {
  if (socket instanceof tls.TLSSocket) await once(socket, 'secureConnect')
  return socket
}

/** npm's authorities count in addition to those of Node.js. Returns `undefined` if npm has none. */
function authoritiesOf({ ca, cafile }: NpmSettings): string[] | undefined {
  const own = cafile ? readCertificates(cafile, "npm's setting cafile") : ca?.replaceAll('\\n', '\n')
  if (!own) return undefined
  // The option `ca` replaces all defaults, and Node.js 20 cannot list the extra certificates.
  const { getCACertificates } = tls as { getCACertificates?: () => string[] }
  if (getCACertificates !== undefined) return [own, ...getCACertificates()]
  const extra = process.env['NODE_EXTRA_CA_CERTS']
  return [own, ...tls.rootCertificates, ...(extra ? [readCertificates(extra, 'NODE_EXTRA_CA_CERTS')] : [])]
}

function readCertificates(path: string, source: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    // Both npm and Node.js go on without a missing file.
    if (codeOf(error) === 'ENOENT') return ''
    throw new UsageError(`cannot read ${path} of ${source} (${codeOf(error)})`)
  }
}
