import type { NodeReport } from '@conclave/cluster'
import { Command } from 'commander'
import { count, duration } from '@conclave/host/base/wording'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { aborted } from '../../interrupt.ts'
import { LiveNodes, NO_NODES, REPORT_MS } from '../../connecting/live-nodes.ts'
import { clusterOption } from '../../input/options.ts'
import { describeAbsence, say } from '../../terminal/output.ts'
import { ownProgramsOf, programTable } from '../../terminal/describe-programs.ts'
import { print } from '../../terminal/line-writer.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { formatTable, type Column } from '../../terminal/table.ts'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { joinShown, paint, shown } from '../../terminal/shown.ts'
import { programsCommand } from './programs-command.ts'

interface TopValues extends ClusterValues {
  readonly json?: true
}

const COLUMNS: readonly Column<NodeReport>[] = [
  { title: 'NODE', text: ({ nodeId }) => nodeId },
  { title: 'ROLE', text: ({ role }) => role, tone: ({ role }) => (role === 'leader' ? 'good' : undefined) },
  { title: 'BUSY', isNumber: true, text: ({ busySlots, slots }) => `${busySlots}/${slots}` },
  { title: 'QUEUED', isNumber: true, text: ({ queuedTasks }) => String(queuedTasks) },
  { title: 'ENDED', isNumber: true, text: ({ endedTasks }) => String(endedTasks) },
  {
    title: 'FAILED',
    isNumber: true,
    text: ({ failedTasks }) => String(failedTasks),
    tone: ({ failedTasks }) => (failedTasks > 0 ? 'bad' : undefined),
  },
  { title: 'CPU', isNumber: true, text: ({ cpu }) => `${Math.round(cpu * 100)} %` },
  { title: 'MEMORY', isNumber: true, text: ({ memoryBytes }) => `${Math.round(memoryBytes / 2 ** 20)} MB` },
  { title: 'UP', isNumber: true, text: ({ uptimeMs }) => duration(uptimeMs) },
  // A narrow terminal shows only the first columns.
  { title: 'HOST', text: ({ host }) => host },
  { title: 'PID', isNumber: true, text: ({ pid }) => String(pid) },
]

const QUEUES_COLUMN: Column<NodeReport> = {
  title: 'QUEUES',
  text: ({ queues = [] }) =>
    queues
      .map(
        ({ queue, busySlots, slots, state }) =>
          `${queue} ${busySlots}/${slots}${state === 'working' ? '' : ` ${state}`}`,
      )
      .join(', '),
}

function columnsOf(reports: readonly NodeReport[]): readonly Column<NodeReport>[] {
  return reports.some(({ queues }) => queues !== undefined) ? COLUMNS.toSpliced(6, 0, QUEUES_COLUMN) : COLUMNS
}

function absencesOf({ status }: LiveNodes): readonly string[] {
  return status.workers.flatMap(({ absence }) => (absence === undefined ? [] : describeAbsence(absence)))
}

/** `conclave top`: the live metrics of all nodes. */
export function topCommand(): Command {
  return addConnectionOptions(new Command('top'))
    .description('show node and program activity; updates live in a terminal')
    .addOption(clusterOption())
    .option('--json', 'the nodes, once, as JSON')
    .addHelpText(
      'after',
      `
BUSY shows a node's running tasks and its total slots. QUEUED tasks are waiting on the node. ENDED and
FAILED count attempts since the node started. 100 % CPU is one core. QUEUES shows the queues that
have dedicated slots. To list programs as JSON, use 'conclave top programs --json'.

Example:
  $ conclave top --connect zk1:2181,zk2:2181 --cluster words`,
    )
    .addCommand(programsCommand())
    .action(top)
}

async function top(options: TopValues, command: Command): Promise<void> {
  await withCluster(options, command, async (cluster, signal) => {
    await using live = await LiveNodes.observe(cluster, signal)
    const { findProblems, jobPhaseOf, ReplicaDirectory, withNamedProblem } = await import('@conclave/cluster')
    if (options.json === true || !process.stdout.isTTY) {
      const programs = options.json === true ? [] : ownProgramsOf(live.status)
      if (live.reports.length > 0 || programs.length === 0)
        await printRows(columnsOf(live.reports), live.reports, { ...options, whenEmpty: NO_NODES })
      if (programs.length > 0)
        await print(joinShown(['', ...programTable(programs, findProblems({ programs }))], '\n'))
      if (options.json !== true) for (const line of absencesOf(live)) say(line)
      return
    }
    const draw = (): void => {
      const { reports, status, inOffice } = live
      const { leader, jobs } = status
      const running = jobs.filter(job => jobPhaseOf(job, Date.now(), false) === 'running').length
      const directory = new ReplicaDirectory(status)
      const workers = count(status.workers.length, 'worker')
      const elected =
        leader === null
          ? 'No node leads the queues'
          : `${directory.nameOf(leader.nodeId)} leads the queues, with ${workers}`
      const first =
        inOffice?.isStandIn === true
          ? `${directory.nameOf(inOffice.nodeId)} stands in for the leader`
          : elected
      const programs = ownProgramsOf(status).map(withNamedProblem)
      const hasOnlyPrograms = programs.length > 0 && leader === null && reports.length === 0 && running === 0
      const summary = hasOnlyPrograms
        ? count(programs.length, 'program')
        : `${first}, ${count(running, 'job')} running`
      const head = `${summary}. Ctrl-C ends this.`
      const rows = directory
        .inOrder(reports, ({ nodeId }) => nodeId)
        .map(report => ({ ...report, nodeId: directory.nameOf(report.nodeId) }))
      const table = hasOnlyPrograms
        ? []
        : [formatTable(columnsOf(reports), rows, { maxWidth: process.stdout.columns })]
      const notes = absencesOf(live).map(line => paint(directory.inText(line), 'bad'))
      const above =
        programs.length === 0
          ? []
          : [...programTable(programs, findProblems({ programs }), process.stdout.columns), '']
      // Clear the screen from the top, so that the table stays in its place.
      process.stdout.write(
        shown`\u001b[H\u001b[J${head}\n\n${joinShown([...above, ...table, ...notes], '\n')}\n`.escaped,
      )
    }
    draw()
    const timer = setInterval(draw, REPORT_MS)
    await aborted(signal)
    clearInterval(timer)
  })
}
