import type { MappedJob } from '@conclave/cluster'
import type { QueuedTaskDetails, StepDetails } from '@conclave/gateway'
import { count } from '@conclave/host/base/wording'
import { detailsOf, headlineOf } from '../../terminal/describe-error.ts'
import { describeWait } from '../../terminal/describe-queue.ts'
import { describeAbsence } from '../../terminal/output.ts'
import { joinShown, paint, type Shown } from '../../terminal/shown.ts'
import { formatTable, type Column } from '../../terminal/table.ts'
import { describeHistory } from './history.ts'
import { briefValue, cut, exactDuration, formatFields, timeOf, toneOf, type Field } from './text.ts'

const MAX_VALUE_CHARS = 1_000

/** The descendants of a task that are still known, by id. */
export type Descendants = ReadonlyMap<string, QueuedTaskDetails>

interface Row {
  readonly step: StepDetails
  readonly depth: number
  readonly child: QueuedTaskDetails | undefined
}

/** The state of a task, its history, and a timeline of its steps. The steps of each child follow it, indented. */
export function describeTask(task: QueuedTaskDetails, descendants: Descendants): Shown {
  const rows = rowsOf(task, descendants, 0)
  const parts = [formatFields(fieldsOf(task))]
  const history = describeHistory(task)
  if (history !== undefined) parts.push(history)
  if (rows.length > 0) parts.push(formatTable(columnsFrom(task.addedAtMs), rows))
  return joinShown(parts, '\n\n')
}

function fieldsOf(task: QueuedTaskDetails): readonly Field[] {
  const { state, dueAtMs, endedAtMs, error } = task
  const valueOf = (value: unknown, bytes?: number): string | undefined =>
    briefValue(value, MAX_VALUE_CHARS, bytes) || undefined
  return [
    ['id', task.id],
    ['own id', task.ownId],
    ['queue', task.queue],
    ['task', task.task],
    ['state', paint(state === 'dead' ? 'dead letter' : state, toneOf(state))],
    ['worker', task.absence && paint(describeAbsence(task.absence), 'bad')],
    ...(task.waits ?? []).map((wait): Field => ['it waits', describeWait(wait)]),
    ['attempts', String(task.attempts)],
    ['restarts', task.restarts?.toString()],
    ['priority', task.priority?.toString()],
    ['parent', task.parentId],
    ['order key', task.orderKey],
    ['debounce key', task.debounceKey],
    ['key', task.key],
    ['added', timeOf(task.addedAtMs)],
    ['started', task.startedAtMs === undefined ? undefined : timeOf(task.startedAtMs)],
    [
      'ended',
      endedAtMs === undefined
        ? undefined
        : `${timeOf(endedAtMs)}, after ${exactDuration(endedAtMs - task.addedAtMs)}`,
    ],
    [state === 'dead' ? 'kept until' : 'due', dueAtMs === undefined ? undefined : timeOf(dueAtMs)],
    ['expires', task.expiresAtMs === undefined ? undefined : timeOf(task.expiresAtMs)],
    ['options', valueOf(task.options)],
    ['progress', valueOf(task.progress)],
    ['input', valueOf(task.input, task.inputBytes)],
    ['result', valueOf(task.result, task.resultBytes)],
    ['', task.resultBytes === undefined ? undefined : `'conclave queues result ${task.id}' prints it`],
    ['error', error && paint(cut(headlineOf(error), MAX_VALUE_CHARS), 'bad')],
    ...(error === undefined ? [] : detailsOf(error)).map((line): Field => ['', cut(line, MAX_VALUE_CHARS)]),
  ]
}

function rowsOf({ steps }: QueuedTaskDetails, descendants: Descendants, depth: number): Row[] {
  return steps.flatMap(step => {
    const child = descendants.get(step.childId ?? '')
    return [
      ...failedRowsOf(step, depth),
      { step, depth, child },
      ...(child === undefined ? [] : rowsOf(child, descendants, depth + 1)),
    ]
  })
}

/** The row of a step that has failed for good tells of its last run. */
function failedRowsOf({ name, kind, state, failedAttempts = [] }: StepDetails, depth: number): Row[] {
  return failedAttempts.slice(0, state === 'failed' ? -1 : undefined).map(({ attempt, ...run }) => ({
    step: { ...run, name: `${name} (attempt ${attempt})`, kind, state: 'failed' },
    depth,
    child: undefined,
  }))
}

function columnsFrom(addedAtMs: number): readonly Column<Row>[] {
  return [
    { title: 'START', isNumber: true, text: ({ step }) => `+${exactDuration(step.startedAtMs - addedAtMs)}` },
    {
      title: 'TOOK',
      isNumber: true,
      text: ({ step }) =>
        step.endedAtMs === undefined ? '' : exactDuration(step.endedAtMs - step.startedAtMs),
    },
    { title: 'STEP', text: ({ step, depth }) => `${'  '.repeat(depth)}${cut(step.name)}` },
    { title: 'KIND', text: ({ step }) => kindOf(step) },
    { title: 'STATE', text: stateOf, tone: row => toneOf(stateOf(row)) },
    { title: 'OUTCOME', text: outcomeOf },
  ]
}

function kindOf({ kind, name, subject, childId, jobId }: StepDetails): string {
  return [kind, subject === name ? undefined : subject, childId, jobId]
    .filter(word => word !== undefined)
    .join(' ')
}

function stateOf({ step, child }: Row): QueuedTaskDetails['state'] | StepDetails['state'] {
  return step.state === 'pending' ? (child?.state ?? step.state) : step.state
}

function outcomeOf({ step, child }: Row): string {
  if (step.state === 'succeeded') return successOf(step)
  const error = step.error ?? child?.error
  if (error !== undefined) return cut(headlineOf(error))
  const dueAtMs = step.dueAtMs ?? child?.dueAtMs
  return dueAtMs === undefined ? '' : `until ${timeOf(dueAtMs)}`
}

function successOf({ kind, value, valueBytes }: StepDetails): string {
  if (kind !== 'job') return kind === 'sleep' ? '' : briefValue(value, undefined, valueBytes)
  const { taskCount, failedCount } = value as MappedJob<unknown>
  return `${count(taskCount, 'task')}${failedCount === 0 ? '' : `, ${failedCount.toLocaleString('en')} failed`}`
}
