import { contract } from '@conclave/gateway'
import { z } from 'zod'

const { AddedTask, QueueDetails, QueuedTaskDetails, QueuedTaskResult, QueueFailureDetails } = contract
const { BulkResult, QueueSettingsDetails, SweptDeadLetters } = contract

const Tasks = z.array(QueuedTaskDetails)

const Configured = z.object({
  name: z.string(),
  changes: z
    .object(
      Object.fromEntries(
        Object.entries(QueueSettingsDetails.shape).map(([name, type]) => [name, type.nullish()]),
      ),
    )
    .describe('The settings that were changed. `null` is the default.'),
})

const TaskChange = z.object({
  id: z.string(),
  isApplied: z.boolean(),
  reason: z.string().optional().describe('Why nothing has changed.'),
})

/** What the parts of `conclave queues` print. */
export const queueSchemas: Readonly<Record<string, z.ZodType>> = {
  'queues list': z.array(QueueDetails),
  'queues show': QueueDetails,
  'queues add': z.union([AddedTask, QueuedTaskResult.describe('With --wait.')]),
  'queues configure': Configured,
  'queues pause': Configured,
  'queues resume': Configured,
  'queues tasks': Tasks,
  'queues task': QueuedTaskDetails,
  'queues input': QueuedTaskDetails.pick({ id: true, input: true }),
  'queues result': QueuedTaskResult,
  'queues change': TaskChange,
  'queues run-now': z.union([TaskChange, BulkResult.describe('With --all.')]),
  'queues cancel': z.union([TaskChange, BulkResult.describe('With --all.')]),
  'queues remove-task': z.union([TaskChange, BulkResult.describe('With --all.')]),
  'queues end-waits': BulkResult,
  'queues empty': BulkResult,
  'queues remove': BulkResult,
  'queues send': TaskChange,
  'queues dead': Tasks,
  'queues retry': z.union([TaskChange, SweptDeadLetters.describe('With --all.')]),
  'queues discard': z.union([TaskChange, SweptDeadLetters.describe('With --all.')]),
  'queues find': Tasks,
  'queues errors': z.array(contract.FailureGroupDetails),
  'queues events': contract.QueueEventDetails,
  'queues failures': QueueFailureDetails,
}
