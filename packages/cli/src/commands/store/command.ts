import type { StoreInfo, StoreKeeping } from '@conclave/cluster'
import { Command, Option } from 'commander'
import { count, duration } from '@conclave/host/base/wording'
import { connectForCommand, withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { longDuration, positive, size } from '../../input/quantities.ts'
import { interruptSignal } from '../../interrupt.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { say, toJson } from '../../terminal/output.ts'
import { shown } from '../../terminal/shown.ts'
import { sizeOf } from '../../terminal/size.ts'

interface StoreValues extends ClusterValues {
  readonly abandon?: true
  readonly for?: number
  readonly maxSize?: number
  readonly end?: true
  readonly json?: true
}

/** `conclave store`: where a cluster keeps what does not fit into ZooKeeper. */
export function storeCommand(): Command {
  const subcommand = (name: string): Command =>
    addConnectionOptions(new Command(name)).addOption(clusterOption())
  return new Command('store')
    .description('show or set where a cluster keeps long backlogs, old outcomes and large values')
    .addCommand(
      subcommand('show')
        .description('show the store, and count its objects')
        .option('--json', 'print one JSON object')
        .action(show),
      { isDefault: true },
    )
    .addCommand(
      subcommand('set')
        .description("set the cluster's store; the leader migrates existing objects to it")
        .argument('<url>', 'a folder that all nodes share, or s3://bucket/prefix')
        .option('--abandon', 'abandon objects that are not at the new location; their tasks are lost')
        .action(set),
    )
    .addCommand(
      subcommand('off')
        .description('move the objects back to the servers and nodes, then disable the store')
        .option('--abandon', 'abandon the objects immediately; their tasks are lost')
        .action(off),
    )
    .addCommand(
      subcommand('keep')
        .description(
          'set how long unused objects are kept, so that recent server snapshots can be fully restored',
        )
        .option('--for <duration>', 'the retention time (initially: 1d)', text => longDuration(text))
        .option(
          '--max-size <size>',
          'delete the oldest objects early above this total size (initially: 100GiB)',
          size,
        )
        .action(keep),
    )
    .addCommand(
      subcommand('hold')
        .description(
          'protect the current objects from deletion, so that a server snapshot can be restored later',
        )
        .addOption(
          new Option('--for <duration>', 'how long to hold the objects (default: 7d)').argParser(text =>
            positive(longDuration(text)),
          ),
        )
        .addOption(new Option('--end', 'end all holds').conflicts('for'))
        .action(hold),
    )
    .addHelpText(
      'after',
      '\nExamples:\n  $ conclave store set /mnt/shared/conclave --connect zk1:2181,zk2:2181\n  $ conclave store show --connect zk1:2181,zk2:2181',
    )
}

async function show(options: StoreValues, command: Command): Promise<void> {
  await withCluster(options, command, async (cluster, signal) => {
    const info = await cluster.store.get({ signal })
    const output = await LineWriter.open(undefined)
    if (options.json === true) await output.write(toJson(info))
    else for (const line of describe(options.cluster, info)) await output.write(shown`${line}`)
    await output.end()
  })
}

async function set(url: string, options: StoreValues, command: Command): Promise<void> {
  const signal = interruptSignal()
  await using cluster = await connectForCommand(options, command, signal)
  await cluster.store.set(url, { abandon: options.abandon, signal })
  for (const line of describe(options.cluster, await cluster.store.get({ signal }))) say(line)
}

async function off(options: StoreValues, command: Command): Promise<void> {
  await withCluster(options, command, async (cluster, signal) => {
    await cluster.store.off({ abandon: options.abandon, signal })
    for (const line of describe(options.cluster, await cluster.store.get({ signal }))) say(line)
  })
}

async function keep(options: StoreValues, command: Command): Promise<void> {
  await withCluster(options, command, async (cluster, signal) => {
    const keeping = await cluster.store.keep({ forMs: options.for, maxBytes: options.maxSize, signal })
    say(`Cluster ${options.cluster} keeps unused objects ${describeKeeping(keeping)}.`)
  })
}

async function hold(options: StoreValues, command: Command): Promise<void> {
  await withCluster(options, command, async (cluster, signal) => {
    const untilMs = await cluster.store.hold({ forMs: options.end === true ? 0 : options.for, signal })
    if (options.end === true)
      say(
        `Cluster ${options.cluster} deletes the objects that it no longer needs, after the time of 'conclave store keep'.`,
      )
    else
      say(
        `Cluster ${options.cluster} keeps the present objects of its store until ${new Date(untilMs).toISOString()}.`,
      )
  })
}

function describe(cluster: string, info: StoreInfo): readonly string[] {
  const { state, url, location, movingFrom, objects, trouble, copiedFrom = [] } = info
  if (state === 'none') return [`Cluster ${cluster} has no store.`, ...describeUnused(info)]
  return [
    `Cluster ${cluster} ${state === 'closing' ? 'is leaving' : 'has'} the store ${url}.`,
    objects === undefined
      ? `This command cannot list it: ${trouble}`
      : `${location} has ${count(objects.pages, 'page')} and ${count(objects.values, 'large value')}.`,
    ...describeUnused(info),
    ...movingFrom.map(
      place => `The leader is copying the objects of ${place}. Do not delete that place yet.`,
    ),
    ...(movingFrom.length > 0 && trouble !== undefined
      ? [
          "The leader must see both places. If the old place is lost, 'conclave store set URL --abandon' gives up its objects.",
        ]
      : []),
    ...copiedFrom.map(
      place =>
        `This cluster no longer needs ${place}. Its snapshots, its copies or its original may need that place.`,
    ),
    ...(state === 'closing'
      ? ["The objects return as far as they fit. 'conclave store' tells when the cluster has no store."]
      : []),
  ]
}

function describeUnused({ unused, keeping, retired = [] }: StoreInfo): readonly string[] {
  const places = retired.map(
    ({ location, bytes }) =>
      `${location} has ${sizeOf(bytes)} of unused objects. The leader deletes them later.`,
  )
  if (unused?.sinceMs === undefined || keeping === undefined) return places
  return [
    `It also has ${count(unused.objects, 'unused object')} with ${sizeOf(unused.bytes)}, the oldest since ${new Date(unused.sinceMs).toISOString()}.`,
    `They stay ${describeKeeping(keeping)}.`,
    ...places,
  ]
}

function describeKeeping({ forMs, maxBytes }: StoreKeeping): string {
  return `for ${duration(forMs)}, up to ${sizeOf(maxBytes)} and while the store has room`
}
