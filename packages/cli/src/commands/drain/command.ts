import type {
  ClusterStatus,
  NamedReplica,
  NodeReport,
  ReplicaDirectory as Directory,
} from '@conclave/cluster'
import { Command } from 'commander'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { declareDeadLine, describeAbsence, say } from '../../terminal/output.ts'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { messagesUseNames } from '../../terminal/describe-replica.ts'
import { isLastLeader, type Members } from '../../terminal/drain-waits.ts'
import { describeNoUndo, joinName, targetToDrain, targetToUndrain } from './drain-target.ts'

interface DrainOptions extends ClusterValues {
  readonly undo?: true
}

/**
 * Times that differ by less than this count as equal. The leader derives its times from durations, so each of
 * its lists may differ a little.
 */
const SAME_TIME_MS = 1_000

/** `conclave drain`: takes the work away from a node or a host, before somebody stops it. */
export function drainCommand(): Command {
  return addConnectionOptions(new Command('drain'))
    .description('stop sending work to a node, replica or host, and wait for its tasks to finish')
    .argument('<name...>', 'a host name, a node ID, or a replica such as shop.2 on host-1')
    .addOption(clusterOption())
    .option('--undo', 'start sending it work again')
    .addHelpText(
      'after',
      `
A replica's name needs no host if only one host has a replica of that number.

Examples:
  $ conclave drain host-3 --connect zk1:2181,zk2:2181 --cluster words
  $ conclave drain shop.2 on host-1`,
    )
    .action(drain)
}

async function drain(words: readonly string[], options: DrainOptions, command: Command): Promise<void> {
  const typed = joinName(words)
  await withCluster(options, command, async (cluster, signal) => {
    const { ReplicaDirectory } = await import('@conclave/cluster')
    // Another server may have confirmed the drain.
    if (options.undo) await cluster.zk.sync('/')
    const status = await cluster.status()
    const directory = new ReplicaDirectory(status)
    const { id, replica } = (options.undo ? targetToUndrain : targetToDrain)(typed, status, directory)
    const name = replica?.name ?? id
    if (options.undo) {
      await cluster.undrain(id)
      const wasDrained = status.drained.some(each => each.name === id)
      return say(wasDrained ? `${name} gets work again.` : describeNoUndo(name, status, directory))
    }
    const announce = announcer(name, replica)
    const names = replica !== undefined || messagesUseNames() ? directory : undefined
    const tellers = [announce, absenceTeller(id), lastLeaderTeller(id, names)]
    const observer = await cluster.observe()
    let leaderReports: readonly NodeReport[] = []
    // Say nothing until the drain is stored, because a hub may refuse it.
    const follow = (): void => {
      const current = { ...observer.status, reports: leaderReports }
      if (current.drained.some(each => each.name === id)) for (const tell of tellers) tell(current)
    }
    try {
      follow()
      observer.on('status', follow)
      observer.on('report', report => {
        if (report.nodeId !== observer.status.leader?.nodeId) return
        leaderReports = [report]
        follow()
      })
      await cluster.drain(id, { signal })
      announce()
    } finally {
      await observer.close()
    }
    if (replica === undefined) say(`${name} is empty. You can stop it now, or let it work again with --undo.`)
    else if (replica.copy.isNode)
      say(`${name} has no tasks left. It gets tasks again with --undo, or when it is replaced.`)
    else say(`${name} has stopped. It starts again with --undo, or when its agent restarts.`)
  })
}

/** Says once that the drain has begun. */
function announcer(name: string, replica: NamedReplica | undefined): () => void {
  let hasTold = false
  return () => {
    if (hasTold) return
    hasTold = true
    say(`${name} gets no more work. Ctrl-C ends only this wait.`)
    if (replica?.copy.isNode)
      say('It is a worker, so it gets no more tasks, but keeps running and serving requests.')
  }
}

/** Says which absent workers keep the drain waiting, and again when the time of their move changes. */
function absenceTeller(name: string): (status: ClusterStatus) => void {
  const told = new Map<string, number>()
  return ({ cluster, workers }) => {
    for (const { nodeId, host, absence } of workers) {
      if (absence === undefined || (nodeId !== name && host !== name)) {
        told.delete(nodeId)
        continue
      }
      const toldMs = told.get(nodeId)
      const { movesAtMs = toldMs ?? 0 } = absence
      if (toldMs !== undefined && Math.abs(movesAtMs - toldMs) < SAME_TIME_MS) continue
      told.set(nodeId, movesAtMs)
      say(`Worker ${describeAbsence(absence)}.`)
      say(`If its process has ended, '${declareDeadLine(nodeId, cluster)}' ends the wait for it.`)
    }
  }
}

/** Says once that the drain waits because no other node could take over from the leader. */
function lastLeaderTeller(name: string, names: Directory | undefined): (status: Members) => void {
  let hasTold = false
  return status => {
    if (hasTold || status.leader === null || !isLastLeader(name, status)) return
    hasTold = true
    const { nodeId } = status.leader
    const office =
      names === undefined ? `${nodeId} is the leader` : `${names.nameOf(nodeId)} leads the queues`
    say(`${office}, and no other node can take over. The drain waits for such a node, or for --undo.`)
  }
}
