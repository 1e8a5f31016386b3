import type { ServerSession } from '../contract/servers.ts'

/** What one server has answered to `cons`, `dump` and `wchc`. */
export interface SessionAnswers {
  readonly address: string
  readonly connections: string
  readonly ephemerals: string
  readonly watches: string
}

/** How many paths of a session to return. */
const MAX_PATHS = 20

interface KnownSession {
  server: string | null
  client: string | null
  timeoutMs: number | null
  ephemerals: readonly string[]
  watches: number
  watchedPaths: readonly string[]
}

/**
 * Joins the answers of all servers. Sessions with ephemeral znodes come first: other clients depend on these znodes.
 */
export function readSessions(answers: readonly SessionAnswers[], ownId: string): ServerSession[] {
  const sessions = new Map<string, KnownSession>()
  const sessionOf = (id: string): KnownSession => {
    let known = sessions.get(id)
    if (known === undefined) {
      known = { server: null, client: null, timeoutMs: null, ephemerals: [], watches: 0, watchedPaths: [] }
      sessions.set(id, known)
    }
    return known
  }
  for (const { address, connections, ephemerals, watches } of answers) {
    for (const [, client, id, timeoutMs] of connections.matchAll(
      /^ \/(.+)\[\d+\]\(.*\bsid=(0x[\da-f]+).*\bto=(\d+)/gm,
    )) {
      Object.assign(sessionOf(id!), { server: address, client, timeoutMs: Number(timeoutMs) })
    }
    // Every server lists the ephemeral znodes of all sessions, but only the watches of its own sessions.
    for (const [id, paths] of pathsById(ephemerals)) sessionOf(id).ephemerals = paths
    for (const [id, paths] of pathsById(watches)) {
      const session = sessionOf(id)
      session.watches += paths.length
      session.watchedPaths = paths
    }
  }
  const hasWatches = answers.some(({ watches }) => isAnswered(watches))
  const hasEphemerals = answers.some(({ ephemerals }) => isAnswered(ephemerals))
  return Array.from(sessions, ([id, { ephemerals, watches, watchedPaths, ...rest }]) => ({
    id,
    name: id === ownId ? 'this dashboard' : nameOf(ephemerals),
    ...rest,
    ephemerals: hasEphemerals ? ephemerals.length : null,
    ephemeralPaths: ephemerals.slice(0, MAX_PATHS),
    watches: hasWatches ? watches : null,
    watchedPaths: watchedPaths.slice(0, MAX_PATHS),
  })).sort((a, b) => (b.ephemerals ?? 0) - (a.ephemerals ?? 0) || (a.id < b.id ? -1 : 1))
}

function isAnswered(text: string): boolean {
  return text !== '' && !text.includes(' is not executed')
}

/** Reads lines with a session id, each followed by indented lines with paths. */
function* pathsById(text: string): Generator<[id: string, paths: string[]]> {
  for (const [, id, paths] of text.matchAll(/^(0x[\da-f]+):?\n((?:\t\/.*\n)+)/gm)) {
    yield [
      id!,
      paths!
        .trimEnd()
        .split('\n')
        .map(line => line.trim()),
    ]
  }
}

/** Nodes and agents of a cluster register below its znode. */
function nameOf(ephemerals: readonly string[]): string | null {
  const paths = ephemerals.join('\n')
  const [, worker] = /\/conclave\/[^/\n]+\/workers\/(.+)/.exec(paths) ?? []
  if (worker !== undefined) return worker
  const [, agent] = /\/conclave\/[^/\n]+\/agents\/(.+)/.exec(paths) ?? []
  if (agent !== undefined) return `agent ${agent}`
  // Only the leader is a candidate without being a worker.
  const [, cluster] = /\/conclave\/([^/\n]+)\/election\//.exec(paths) ?? []
  return cluster === undefined ? null : `leader of ${cluster}`
}
