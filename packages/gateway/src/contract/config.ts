import { z } from 'zod'

const Version = z.string().describe('The zxid of the write, in hexadecimal digits with 0x.')
const TimeMs = z.number().describe('By the clock of the servers, in milliseconds since the epoch.')

export const ConfigName = z.object({
  name: z
    .string()
    .min(1)
    .describe('The name below `/config`, such as `app/limits`, or the path of any znode.'),
})

export const NewConfigValue = z.object({
  value: z.unknown().describe('The whole value. It replaces the present one.'),
  expectedVersion: Version.regex(/^0x[\da-f]{1,16}$/)
    .nullable()
    .optional()
    .describe('Write only if this is the present version. `null`: only if there is no value.'),
})

export const RollbackQuery = ConfigName.extend({
  version: Version.regex(/^0x[\da-f]{1,16}$/)
    .optional()
    .describe('The version to restore. Default: the last value that differs from the present one.'),
})

const Rejections = z
  .object({
    count: z.int().min(0),
    processes: z
      .array(z.object({ process: z.string().describe('`host:pid`'), reason: z.string() }))
      .describe('At most 20.'),
  })
  .optional()
  .describe(
    'The running processes whose schema or reload command rejects this version. They keep their last valid version.',
  )

/** The names of the configurations. */
export const Configs = z
  .object({
    configs: z
      .array(z.object({ name: z.string(), version: Version, timeMs: TimeMs, rejections: Rejections }))
      .describe('By name.'),
    isComplete: z.boolean().describe('`false` if the list has ended after 1,000 znodes.'),
  })
  .meta({ id: 'Configs' })
export type Configs = z.infer<typeof Configs>

/** A value of a configuration, with its origin. */
export const ConfigVersion = z
  .object({
    value: z.unknown().optional().describe('Missing where the configuration was deleted.'),
    isRounded: z
      .literal(true)
      .optional()
      .describe(
        'Another program has stored the present value with a number that JavaScript changes. `GET /znodes` has the exact text.',
      ),
    version: Version,
    author: z.string().nullable().describe('`null` if another program has written the value.'),
    timeMs: TimeMs,
  })
  .meta({ id: 'ConfigVersion' })
export type ConfigVersion = z.infer<typeof ConfigVersion>

/** A version and how it differs from the one before it. */
export const ConfigChange = ConfigVersion.extend({
  changes: z.array(z.string()).describe('One text for each field, such as `rate.burst: 10 -> 20`.'),
}).meta({ id: 'ConfigChange' })
export type ConfigChange = z.infer<typeof ConfigChange>
