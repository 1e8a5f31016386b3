import { z } from 'zod'
import { DamagedRecords } from './cluster.ts'

const Backup = z.object({
  cluster: z.string().describe('The name of the cluster that was saved.'),
  takenAtMs: z.number().describe('The moment that the backup shows, in milliseconds since the epoch.'),
  bytes: z.number().describe('The size of the file.'),
  hasQueues: z.boolean(),
  jobs: z.number(),
  schedules: z.number(),
  largeValues: z.number(),
  objects: z.number().describe('How many objects of the store have tasks or outcomes.'),
  lostObjects: z.number().describe('How many objects were missing or damaged in the store.'),
  isProtected: z.boolean().describe('Whether auth or sasl protected the cluster.'),
  missingHosts: z.array(z.string()).describe('The hosts whose large values are missing.'),
  damagedValues: z
    .number()
    .describe('How many large values are left out, because each copy is damaged or missing.'),
  lacks: z.string().optional().describe('What the file lacks. Absent if the backup is whole.'),
  damage: DamagedRecords.describe('The first 100 records, objects and large values that the file lacks.'),
  externalValues: z.number().describe('How many large values must be in a valueStore.'),
  znodes: z.number().optional().describe("How many znodes of applications a hub's backup has."),
  hiddenZnodes: z
    .array(z.string())
    .optional()
    .describe('The znodes that the backup was not allowed to read.'),
  stoppedPrograms: z.array(z.string()).optional().describe("The programs that 'conclave stop' had stopped."),
})

const Trees = z
  .array(
    z.object({
      path: z.string(),
      missing: z.number().describe('How many znodes only the backup has.'),
      changed: z.number().describe('How many znodes have other data or another access list.'),
      added: z.number().describe('How many persistent znodes only the servers have.'),
      examples: z.array(z.string()).describe('The first five paths that are changed or added.'),
      action: z.enum(['filled', 'replaced', 'kept']),
      refusal: z.string().optional().describe('Why the tree is only partly restored.'),
    }),
  )
  .describe('The top-level znodes that differ from the backup.')

const Restore = Backup.extend({
  localFolder: z.string().optional().describe('Where the large values are, if no node ran.'),
  keptStore: z.string().optional().describe('Where the earlier objects of the cluster are, if they stay.'),
  hasLostProtection: z.boolean().optional().describe('Absent with --check and --dry-run.'),
  lockTokens: z
    .enum(['raised', 'refused'])
    .optional()
    .describe('Present if the fencing tokens of locks and elections had to rise.'),
  ttlLocks: z
    .enum(['blocked', 'refused'])
    .optional()
    .describe('Present if locks with a time to live may have holders that these servers do not know.'),
  restoredZnodes: z
    .object({
      trees: Trees,
      blockedLocks: z.array(z.string()).describe('The locks that nobody can take for their time to live.'),
      lowCounters: z.array(z.string()).describe('The parents whose sequential children will repeat numbers.'),
      occupiedPaths: z
        .array(z.string())
        .describe('The saved znodes in whose place an ephemeral znode stays.'),
    })
    .optional()
    .describe("Present after the restore of a hub's backup."),
  preview: z
    .object({
      clusterData: z.array(z.string()).describe('Which of queues, jobs and schedules the cluster has.'),
      trees: Trees,
    })
    .optional()
    .describe('Present with --dry-run.'),
})

/** What `conclave backup` and `conclave restore` print. */
export const backupSchemas: Readonly<Record<string, z.ZodType>> = { backup: Backup, restore: Restore }
