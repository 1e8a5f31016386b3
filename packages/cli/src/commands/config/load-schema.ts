import type { StandardSchemaV1 } from '@conclave/recipes'
import { loadExport } from '@conclave/host/modules/load-export'

/** Loads the schema `./settings.js#limits`. Throws `UsageError` if there is none. */
export function loadSchema(reference: string): Promise<StandardSchemaV1> {
  return loadExport<StandardSchemaV1>(reference, {
    noun: 'schema',
    advice: 'a schema is made with zod, valibot, ArkType or the like',
    matches: (value): value is StandardSchemaV1 => '~standard' in value,
  })
}
