import type { AgentSettings } from '@conclave/cluster'
import { codeOf, formatEndpoint, forShell, isLoopback, messageOf, UsageError } from '@conclave/core'
import type { HealthCheck, HealthOptions } from '@conclave/discovery'

type CheckedReplica = Parameters<NonNullable<AgentSettings['health']>>[0]

/** The second code means that this host has no IPv6. */
const REFUSALS: ReadonlySet<string | undefined> = new Set(['ECONNREFUSED', 'EADDRNOTAVAIL'])

/** The `health` option of a node, or `undefined` without checks. */
export async function healthOf(
  checks: readonly string[] = [],
  intervalMs?: number,
): Promise<HealthOptions | undefined> {
  return checks.length === 0 ? undefined : { check: await Promise.all(checks.map(parseCheck)), intervalMs }
}

/** Puts the variables of one copy into a check. A command runs in `folder`, which a deployment may have replaced. */
export function checkOfCopy(text: string, replica: CheckedReplica, folder: string): Promise<HealthCheck> {
  const { place, port } = replica
  const variables: Record<string, number> = { PORT: port, CONCLAVE_PORT: port, CONCLAVE_COPY: place }
  if (/^\w+:\/\/[^/]*:(\/|$)/.test(text))
    throw new UsageError(
      `the check '${text}' has no port: put it in single quotes, so that your shell leaves $PORT alone`,
    )
  if (/^(https?|tcp):\/\//.test(text))
    return followListener(
      text.replace(/\$\{?(\w+)\}?/g, (whole, name: string) => String(variables[name] ?? whole)),
      replica,
    )
  const pairs = Object.entries(variables).map(pair => pair.join('='))
  return parseShellCheck(text, `export ${pairs.join(' ')}; cd ${forShell(folder)}; `)
}

/**
 * Moves a check of the replica's port from a loopback address to the address on which the replica listens. With a remote hub,
 * `reachableAddress` is no loopback address, and the same flags must work on a laptop and on each host.
 */
async function followListener(url: string, { port, findHost }: CheckedReplica): Promise<HealthCheck> {
  let check = await parseCheck(url)
  const [, start, written, writtenPort, rest] =
    /^(\w+:\/\/(?:[^/?#]*@)?)(127\.0\.0\.1|localhost|\[::1\]):(\d+)(.*)$/.exec(url) ?? []
  if (findHost === undefined || Number(writtenPort) !== port) return check
  return async (signal, platform) => {
    try {
      return await check(signal, platform)
    } catch (error) {
      const isRefused = [error, (error as Error).cause].some(each => REFUSALS.has(codeOf(each)))
      const host = isRefused ? await findHost() : undefined
      // `localhost` already covers both loopback addresses, and a certificate may have that name.
      if (host === undefined || (written === 'localhost' && isLoopback(host))) throw error
      check = await parseCheck(`${start}${formatEndpoint({ host, port })}${rest}`)
      return check(signal, platform)
    }
  }
}

async function parseShellCheck(text: string, preamble = ''): Promise<HealthCheck> {
  const { commandCheck } = await import('@conclave/discovery')
  return namedAfter(text, commandCheck('sh', ['-c', preamble + text]))
}

/** `text` is an HTTP URL, an address such as `tcp://127.0.0.1:80`, or a shell command. */
export async function parseCheck(text: string): Promise<HealthCheck> {
  const { directHttpCheck, tcpCheck } = await import('@conclave/discovery')
  if (/^https?:\/\//.test(text)) {
    if (!URL.canParse(text)) throw new UsageError(`the check '${text}' is no valid URL`)
    return directHttpCheck(text)
  }
  if (!text.startsWith('tcp://')) return parseShellCheck(text)
  const [, host = '', port] = /^tcp:\/\/\[?(.+?)\]?:(\d+)$/.exec(text) ?? []
  if (port === undefined || Number(port) > 65_535)
    throw new UsageError(`'${text}' has no port: write tcp://HOST:PORT`)
  return tcpCheck(host, Number(port))
}

/** Names the program instead of the shell in a failure. The rest of a command may contain a secret, and stays out of logs. */
function namedAfter(command: string, check: HealthCheck): HealthCheck {
  const program = /^[\w./-]+(?=\s|$)/.exec(command)?.[0] ?? 'sh'
  return async (signal, platform) => {
    try {
      return await check(signal, platform)
    } catch (error) {
      throw new Error(messageOf(error).replace(/^sh /, `${program} `), { cause: error })
    }
  }
}
