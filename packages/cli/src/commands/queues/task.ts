import type { Cluster } from '@conclave/cluster'
import { codeOf } from '@conclave/core'
import type { QueuedTaskDetails } from '@conclave/gateway'
import type { Command } from 'commander'
import { fromLeader } from '../../connecting/live-queues.ts'
import { withCluster } from '../../connecting/with-cluster.ts'
import { parseInput } from '../../input/json-option.ts'
import { print } from '../../terminal/line-writer.ts'
import { jsonLine, say, toJson } from '../../terminal/output.ts'
import { idArgument, part, taskOf, type PartValues } from './part.ts'
import { describeTask, type Descendants } from './timeline.ts'

/** Each descendant costs the leader one request. */
const MAX_DESCENDANTS = 200

export function taskCommand(): Command {
  return part('task', 'show a task, and a timeline of its steps and children')
    .addArgument(idArgument())
    .action((id: string, options: PartValues, command: Command) =>
      withCluster(options, command, async (cluster, signal) => {
        const { taskDetailsOf } = await import('@conclave/gateway')
        const handle = await taskOf(cluster, id, signal)
        const task = taskDetailsOf(await fromLeader(cluster, handle.info({ signal }), signal))
        if (options.json === true) return print(toJson(task))
        const { descendants, isComplete } = await descendantsOf(task, cluster, signal)
        await print(describeTask(task, descendants))
        if (!isComplete) say(`Only ${MAX_DESCENDANTS} children show their steps: name another one by its id.`)
      }),
    )
}

export function sendCommand(): Command {
  return part('send', 'send an event to a task, which receives it through waitFor')
    .addArgument(idArgument())
    .argument('<event>', 'the event name')
    .option('-i, --input <json>', 'the event payload', 'null')
    .addHelpText('after', `\nExample:\n  $ conclave queues send 12-345 approved --input '{"by": "Ada"}'`)
    .action(
      (id: string, event: string, options: PartValues & { readonly input: string }, command: Command) => {
        const value = parseInput(options.input)
        return withCluster(options, command, async (cluster, signal) => {
          await (await taskOf(cluster, id, signal)).send(event, value, { signal })
          await reportChange({ id, done: `gets the event '${event}'`, reason: undefined }, options)
        })
      },
    )
}

/** `reason` says why nothing has changed. */
export async function reportChange(
  { id, done, reason }: { readonly id: string; readonly done: string; readonly reason: string | undefined },
  { json }: PartValues,
): Promise<void> {
  if (json === true) return print(jsonLine({ id, isApplied: reason === undefined, reason }))
  say(reason === undefined ? `Task ${id} ${done}.` : `Nothing has changed: task ${id} ${reason}.`)
}

/** Reads the nearest generations first. A child whose outcome has expired is left out. */
async function descendantsOf(
  task: QueuedTaskDetails,
  cluster: Cluster,
  signal: AbortSignal,
): Promise<{ readonly descendants: Descendants; readonly isComplete: boolean }> {
  const { taskDetailsOf } = await import('@conclave/gateway')
  const childrenOf = ({ steps }: QueuedTaskDetails): string[] => steps.flatMap(({ childId }) => childId ?? [])
  const descendants = new Map<string, QueuedTaskDetails>()
  const ids = childrenOf(task)
  for (let i = 0; i < Math.min(ids.length, MAX_DESCENDANTS); i++) {
    try {
      const child = taskDetailsOf(await cluster.task(ids[i]!).info({ signal }))
      descendants.set(ids[i]!, child)
      ids.push(...childrenOf(child))
    } catch (error) {
      if (codeOf(error) !== 'TASK_NOT_FOUND') throw error
    }
  }
  return { descendants, isComplete: ids.length <= MAX_DESCENDANTS }
}
