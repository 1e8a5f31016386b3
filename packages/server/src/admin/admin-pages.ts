import { forHtml, type Listener, type Logger, Turns } from '@conclave/core'
import { COMMANDS, commandPage } from './admin-commands.ts'
import { isOwnName } from './browser-guard.ts'
import {
  DATA_COMMAND_NAMES,
  DataCommands,
  type DataActions,
  type DataCommandOptions,
} from './data-commands.ts'
import { figuresOf, prometheusPage } from './figures.ts'
import {
  jsonPage,
  notAllowed,
  refuseUnknownOptions,
  servePages,
  type Page,
  type PageRequest,
} from './page-server.ts'
import type { ServerFacts } from './server-facts.ts'
import { inSlices } from './text-slices.ts'

/** Where pages are served over HTTP. */
export interface PageOptions {
  /** 0 means any free port. */
  readonly port: number
  /** Default: `127.0.0.1`. */
  readonly host?: string | undefined
}

export interface AdminOptions extends PageOptions, DataCommandOptions {
  /** The path of the commands. Default: `/commands`. */
  readonly commandPath?: string | undefined
  /**
   * Host names under which clients may call the commands, besides addresses, `localhost` and the name of the
   * machine. Default: none.
   */
  readonly hostNames?: readonly string[] | undefined
}

const HTML_TYPE = 'text/html; charset=utf-8'
const PROMETHEUS_TYPE = 'text/plain; version=0.0.4; charset=utf-8'
const MISDIRECTED = 421

/**
 * Serves the commands as JSON, and the metrics. `facts` returns `undefined` while the server is not serving.
 */
export function serveAdmin(
  options: AdminOptions,
  facts: () => ServerFacts | undefined,
  { logger, actions }: { readonly logger: Logger; readonly actions: DataActions },
): Promise<Listener> {
  const { port, host = '127.0.0.1', commandPath = '/commands', hostNames = [] } = options
  const prefix = `${commandPath}/`
  const dataCommands = new DataCommands(options, actions, logger)
  return servePages({ host, port }, { logger }, request => {
    const { path, headers } = request
    const isList = path === commandPath || path === prefix
    // The metrics contain no secrets, so monitors may use any host name.
    if (!isList && !path.startsWith(prefix)) return metricsPage(request, facts)
    if (!isOwnName(headers, hostNames)) return Promise.resolve(strangeName(headers.host))
    if (isList) return Promise.resolve(listOfCommands(commandPath))
    const name = path.slice(prefix.length)
    return dataCommands.run(name, request, facts()) ?? commandPage(name, request, facts())
  })
}

/** Serves only the metrics. */
export function serveMetrics(
  { port, host = '127.0.0.1' }: PageOptions,
  facts: () => ServerFacts | undefined,
  logger: Logger,
): Promise<Listener> {
  return servePages({ host, port }, { logger }, request => metricsPage(request, facts))
}

function strangeName(host: string | undefined): Page {
  const error = `${host} is not a name of this server: use its address, or add the name to admin.hostNames`
  return jsonPage({ error }, { status: MISDIRECTED })
}

function listOfCommands(commandPath: string): Page {
  const reads = COMMANDS.filter(({ method }) => method === 'GET').map(({ names }) => names[0])
  const links = reads.sort().map(name => `<a href="${forHtml(commandPath)}/${name}">${name}</a>\n<br/>\n`)
  const changes = COMMANDS.filter(({ method }) => method === 'POST').map(({ names }) => names[0])
  const others = [...changes, ...DATA_COMMAND_NAMES].sort()
  return {
    type: HTML_TYPE,
    body: inSlices(() => [...links, `Not by a link: ${others.join(', ')}\n`], new Turns()),
  }
}

function metricsPage(
  { path, method, query }: PageRequest,
  facts: () => ServerFacts | undefined,
): Promise<Page> | undefined {
  if (path !== '/metrics') return undefined
  if (method === 'POST') return Promise.resolve(notAllowed('GET, HEAD'))
  const refusal = refuseUnknownOptions(path, query)
  if (refusal !== undefined) return Promise.resolve(refusal)
  const present = facts()
  const figures = present === undefined ? Promise.resolve([]) : figuresOf(present)
  return figures.then(all => ({
    type: PROMETHEUS_TYPE,
    body: inSlices(() => [prometheusPage(all)], new Turns()),
  }))
}
