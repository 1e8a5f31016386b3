// Decides how a download reaches its server, by the rules of npm.

import { isLoopback, UsageError } from '@conclave/core'

/** The values of npm's settings, by their names in `.npmrc`. */
export type NpmSettings = Readonly<Record<string, string>>

export interface Proxy {
  readonly url: URL
  /** The variable or the setting that names the proxy, for messages. */
  readonly source: string
}

/** Returns `undefined` for a direct connection. Throws `UsageError` if the setting is no proxy. */
export function proxyFor(url: URL, npm: NpmSettings, env: NodeJS.ProcessEnv): Proxy | undefined {
  if (isLoopback(url.hostname.replace(/^\[|\]$/g, '')) || isExempt(url, exemptHosts(npm, env)))
    return undefined
  return proxyOfProtocol(url.protocol, npm, env)
}

/** The same settings for programs such as apt, which read only these variables. */
export function proxyVariables(npm: NpmSettings, env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const urlFor = (protocol: string): string | undefined => {
    try {
      return proxyOfProtocol(protocol, npm, env)?.url.href
    } catch {
      // Such a program may have settings of its own, or understand a proxy of SOCKS.
      return undefined
    }
  }
  return {
    http_proxy: urlFor('http:'),
    https_proxy: urlFor('https:'),
    no_proxy: exemptHosts(npm, env).join(),
  }
}

function proxyOfProtocol(protocol: string, npm: NpmSettings, env: NodeJS.ProcessEnv): Proxy | undefined {
  const variables = [
    'https_proxy',
    'HTTPS_PROXY',
    ...(protocol === 'http:' ? ['http_proxy', 'HTTP_PROXY'] : []),
  ]
  const candidates = [
    ...['https-proxy', 'proxy'].map(name => ({ source: `npm's setting ${name}`, text: npm[name] })),
    ...variables.map(name => ({ source: name, text: env[name] })),
  ]
  const found = candidates.find(({ text }) => text)
  return found && { url: parseProxy(found.text!, found.source), source: found.source }
}

/** The hosts and domains that need no proxy. */
function exemptHosts(npm: NpmSettings, env: NodeJS.ProcessEnv): string[] {
  const list = npm['noproxy'] || env['no_proxy'] || env['NO_PROXY'] || ''
  return list.toLowerCase().match(/[^\s,]+/g) ?? []
}

function isExempt({ hostname, host }: URL, entries: readonly string[]): boolean {
  return entries.some(entry => {
    const domain = entry.replace(/^\*?\./, '.').replace(/^(?!\.)/, '.')
    return entry === '*' || `.${hostname}`.endsWith(domain) || `.${host}`.endsWith(domain)
  })
}

/** The message omits the text, which may contain a password. */
function parseProxy(text: string, source: string): URL {
  const url = text.includes('://') ? text : `http://${text}`
  if (/^https?:/i.test(url) && URL.canParse(url)) return new URL(url)
  throw new UsageError(`${source} must be the URL of an HTTP proxy, such as http://proxy.example.com:3128`)
}
