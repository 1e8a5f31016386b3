import type { ConfigVersion } from '@conclave/recipes'
import { versionAsJson } from './describe-version.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { hex, jsonLine, say } from '../../terminal/output.ts'

/** Prints the version that a command has stored. */
export async function reportStored(
  name: string,
  stored: ConfigVersion,
  { json }: { readonly json?: true },
): Promise<void> {
  if (json !== true) return say(`${name} has version ${hex(stored.version)} now.`)
  const output = await LineWriter.open(undefined)
  await output.write(jsonLine(versionAsJson(stored)))
  await output.end()
}
