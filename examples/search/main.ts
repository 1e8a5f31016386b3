// A full-text search on a cluster of this machine: `npm start -- --dir PATH --query "leader election"`.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import {
  connectCluster,
  EmbeddedEngine,
  lessons,
  messageOf,
  nodeControls,
  startGateway,
  startLocalCluster,
  UsageError,
  type ClusterClient,
  type LocalCluster,
} from 'conclave'
import { describeNode, showChanges } from './changes.ts'
import { collectFiles, filesToSearch, toBatches } from './files.ts'
import type { Search } from './flow.ts'
import { countOf, follow } from './follow.ts'
import { queryTerms } from './tokens.ts'

type Tasks = typeof import('./tasks.ts')

const HELP = `Searches a folder of text on a cluster of this machine, and shows the best hits.

  npm start -- [options]

  --dir <folder>       what to search (default: the documents and the node_modules of the working directory)
  --query <words>      what to look for (default: leader election)
  --top <count>        how many hits to show (default: 10)
  --nodes <count>      how many nodes to start (default: 4)
  --data-dir <folder>  where the coordination server keeps its data (default: a temporary folder)
  --connect <servers>  search on a cluster that runs already; the search then survives this process
  --exit               end after the search; so it does where there is no terminal
  --help

Example:
  npm start -- --dir ~/notes --query "leader election" --exit`

interface Options {
  /** `undefined`: the documents and `node_modules` of the working directory. */
  readonly folder: string | undefined
  readonly query: string
  readonly top: number
  readonly nodes: number
  readonly dataDir: string | undefined
  readonly connect: string | undefined
  readonly exit: boolean
}

/** How often a job repeats the search while people watch. */
const REPETITIONS = 50

const interrupted = new AbortController()
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.on(name, () => {
    // Do not exit here: removing what the program started takes up to a second.
    if (!interrupted.signal.aborted && process.stdout.isTTY) console.log('\nShutting down.')
    interrupted.abort()
  })
}
// A reader that closes the pipe early (`| head`) has seen enough, so that is no failure.
let hasReaderLeft = false
process.stdout.on('error', () => {
  hasReaderLeft = true
  interrupted.abort()
})

try {
  const options = readOptions()
  if (options === undefined) console.log(HELP)
  else await main(options)
} catch (error) {
  if (interrupted.signal.aborted) process.exitCode = hasReaderLeft ? 0 : 130
  else {
    console.error(`search: ${messageOf(error)}`)
    process.exitCode = error instanceof UsageError ? 2 : 1
  }
}

/** Returns `undefined` if the user asked only for help. Throws `UsageError`. */
function readOptions(): Options | undefined {
  let values
  try {
    values = parseArgs({
      options: {
        dir: { type: 'string' },
        query: { type: 'string', default: 'leader election' },
        top: { type: 'string', default: '10' },
        nodes: { type: 'string', default: '4' },
        'data-dir': { type: 'string' },
        connect: { type: 'string' },
        exit: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
    }).values
  } catch (error) {
    throw new UsageError(`${messageOf(error)}; see npm start -- --help`, error)
  }
  if (values.help) return undefined
  const [top, nodes] = [Number(values.top), Number(values.nodes)]
  for (const [name, value] of Object.entries({ top, nodes })) {
    if (!Number.isInteger(value) || value < 1)
      throw new UsageError(`--${name} must be a whole number from 1 up`)
  }
  if (queryTerms(values.query).length === 0) throw new UsageError('--query must have a word in it')
  const { dir, query, connect, 'data-dir': dataDir } = values
  const folder = dir === undefined ? undefined : resolve(dir)
  return { folder, query, top, nodes, dataDir, connect, exit: values.exit || !process.stdout.isTTY }
}

async function main(options: Options): Promise<void> {
  const { signal } = interrupted
  // Look for files before starting anything: there may be nothing to search.
  const { folder, query, top } = options
  if (folder !== undefined) await checkFolder(folder, signal)
  const search = {
    folder: folder ?? process.cwd(),
    isProject: folder === undefined,
    terms: queryTerms(query),
    top,
  }
  if (options.connect !== undefined) return searchOn(options.connect, search)
  const dataDir = options.dataDir ?? (await mkdtemp(join(tmpdir(), 'conclave-search-')))
  const startedMs = performance.now()
  try {
    await using local = await startLocalCluster({
      dataDir,
      nodes: options.nodes,
      tasks: new URL('./tasks.js', import.meta.url),
      signal,
    })
    await using cluster = await connectCluster<Tasks>({ connect: local.connect, signal })
    await announceLeader(cluster, options.nodes, startedMs)
    if (options.exit) return await runSearch(cluster, search)
    await using experiments = lessons()
    await using gateway = await startGateway(cluster, {
      controls: nodeControls(local.agent),
      lessons: experiments,
    })
    // Where the system cannot tell who connects, the owner needs the token, too.
    console.log(
      `See the cluster in your browser: ${gateway.admitsOwner ? gateway.url : gateway.urlWithToken}`,
    )
    await runSearch(cluster, search)
    await stayUp(local, cluster, search)
  } finally {
    if (options.dataDir === undefined) await removeData(dataDir)
  }
}

async function announceLeader(
  cluster: ClusterClient<Tasks>,
  nodes: number,
  startedMs: number,
): Promise<void> {
  for await (const leader of cluster.observeLeader(interrupted.signal)) {
    if (leader === null) continue
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(2)
    console.log(
      `${leader.nodeId} (pid ${leader.pid}) is the elected leader of ${countOf(nodes, 'node')}, after ${seconds} s`,
    )
    return
  }
}

/** Adds one task. The cluster splits the files, searches them, and ranks the documents. */
async function runSearch(cluster: ClusterClient<Tasks>, search: Search): Promise<void> {
  const { signal } = interrupted
  const task = await cluster.queue('searches').add('search', search, { signal })
  await follow(cluster, task, search.terms, signal)
}

/** The nodes belong to another process, so this process may die. */
async function searchOn(connect: string, search: Search): Promise<void> {
  const { signal } = interrupted
  await using cluster = await connectCluster<Tasks>({ connect, signal })
  const task = await cluster.queue('searches').add('search', search, { signal })
  console.log('The search goes on even if this process dies. To get its report then:')
  console.log(`  npm run conclave -- queues result ${task.id} --connect '${connect}'`)
  await follow(cluster, task, search.terms, signal)
}

/** Throws `UsageError` if there is nothing to search. */
async function checkFolder(folder: string, signal: AbortSignal): Promise<void> {
  const files = await collectFiles(folder, signal).catch((error: unknown) => {
    throw new UsageError(`cannot search ${folder}: ${messageOf(error)}; name a folder with --dir`, error)
  })
  if (files.length === 0)
    throw new UsageError(`there is no file in ${folder}: name another folder with --dir`)
}

/** Keeps the cluster busy until Ctrl-C, so that people can watch it. */
async function stayUp(
  { agent, connect }: LocalCluster,
  cluster: ClusterClient<Tasks>,
  search: Search,
): Promise<void> {
  console.log('\nThe cluster searches again and again until Ctrl-C:')
  for (const node of agent.nodes()) if (node.state === 'up') console.log(`  ${describeNode(node)}`)
  console.log(
    'Kill a node in the browser, or with kill -9 <pid>, and see what happens. To see the cluster here:',
  )
  console.log(`  npm run conclave -- status --connect '${connect}'\n`)
  const { signal } = interrupted
  showChanges(agent, signal)
  try {
    const tasks = toBatches(search.folder, await filesToSearch(search, signal), search.terms)
    const many = Array.from({ length: REPETITIONS }, () => tasks).flat()
    for (;;) {
      const job = await cluster.submit('countTerms', many, { signal })
      for await (const _ of job.outcomes({ signal }));
      await job.remove()
    }
  } catch (error) {
    if (!signal.aborted) throw error
  }
}

/** Ends the server on the temporary folder, which no other process uses, and removes the folder. */
async function removeData(dataDir: string): Promise<void> {
  await new EmbeddedEngine(dataDir).stop()
  await rm(dataDir, { recursive: true, force: true })
}
