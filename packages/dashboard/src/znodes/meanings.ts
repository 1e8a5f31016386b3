/** What the znodes of Conclave and its recipes mean, by the pattern of their path. */
const MEANINGS: readonly (readonly [pattern: RegExp, meaning: string])[] = [
  [/^\/conclave$/, 'The clusters on these servers.'],
  [/^\/conclave\/[^/]+$/, 'A cluster.'],
  [/\/election$/, 'The candidates for the leadership. The one with the lowest number leads.'],
  [
    /^\/conclave\/[^/]+\/election\//,
    'A candidate. Its znode is deleted when the session of its node ends, and that notifies the next candidate.',
  ],
  [/^\/conclave\/[^/]+\/workers$/, 'The workers. Each one registers here.'],
  [/^\/conclave\/[^/]+\/workers\//, 'A worker: its address and the tasks that it knows.'],
  [/^\/conclave\/[^/]+\/agents(\/|$)/, 'Agents: each keeps the nodes or replicas of its host alive.'],
  [/^\/conclave\/[^/]+\/jobs$/, 'The jobs of the cluster.'],
  [/^\/conclave\/[^/]+\/jobs\/[^/]+\/inputs/, 'The inputs of a job: one line for each task.'],
  [/^\/conclave\/[^/]+\/jobs\/[^/]+\/results/, 'The results of a job: one line for each task.'],
  [/^\/conclave\/[^/]+\/jobs\/[^/]+$/, 'A job. Its state becomes "finished" together with the last result.'],
  [/^\/config\//, 'A configuration. Services & locks shows its history.'],
  [
    /^\/config-rejections(\/|$)/,
    'The running processes whose schema or reload command rejects a stored configuration.',
  ],
  [/^\/elections(\/|$)/, 'The elections among your programs. The overview shows their leaders.'],
  [
    /^\/service-problems(\/|$)/,
    'The running processes that cannot lead a service, or cannot reach its replicas.',
  ],
  [/^\/topics(\/|$)/, "The recent messages of your topics. 'conclave topics' lists them."],
  [/^\/service-shards(\/|$)/, 'The shards of your services. Services & locks shows their owners.'],
  [/^\/zookeeper(\/|$)/, "The server's own znodes. Nobody can delete them."],
]

/** Explains a znode, if it belongs to Conclave. */
export function meaningOf(path: string): string | undefined {
  return MEANINGS.find(([pattern]) => pattern.test(path))?.[1]
}
