import type { LoggedChange, LoggedTransaction } from '@conclave/server'
import { existsSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import { UsageError } from '@conclave/core'
import { Command } from 'commander'
import { count } from '@conclave/host/base/wording'
import { interruptSignal } from '../../interrupt.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { jsonLine, say } from '../../terminal/output.ts'
import { shown } from '../../terminal/shown.ts'

interface LogOptions {
  readonly json?: true
  readonly withData?: true
  readonly follow?: true
}

/** `conclave log`: the transactions that a server has written, as text or as NDJSON. */
export function logCommand(): Command {
  return new Command('log')
    .description('show the transaction log of an embedded or Apache ZooKeeper server')
    .argument('<path>', "a data folder, or a single 'log.<zxid>' file")
    .option('-f, --follow', 'with a folder: stream new transactions until Ctrl-C')
    .option('--json', 'print one JSON object per transaction')
    .option('--with-data', 'include the written data in base64, which may contain secrets')
    .addHelpText(
      'after',
      `
Examples:
  $ conclave log ./data
  $ conclave log --json ./data/version-2/log.1 | tail
  $ conclave log --follow --json ./data | jq .change.path`,
    )
    .action(showLog)
}

async function showLog(path: string, options: LogOptions): Promise<void> {
  const { followLog, inspectLog } = await import('@conclave/server')
  const out = await LineWriter.open(undefined)
  const print = (transaction: LoggedTransaction): void => {
    out.push(options.json === true ? jsonLine(transaction) : shown`${describe(transaction)}`)
  }
  const withData = options.withData === true
  if (options.follow === true) {
    tellOfWaiting(path)
    const signal = AbortSignal.any([interruptSignal(), out.failed])
    await followLog(path, print, { withData, signal })
    return out.end()
  }
  const ends = await inspectLog(path, print, { withData })
  await out.end()
  for (const { path: file, endOffset, torn } of ends) {
    if (torn)
      say(`${file} has a torn end behind offset ${endOffset}: it was being written when its server died`)
  }
}

/**
 * Explains why there is no output yet: the folder may be the wrong one. Throws `UsageError` if the path is not a
 * folder.
 */
function tellOfWaiting(path: string): void {
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory() !== true) {
    throw new UsageError(`${path} is no folder: --follow takes a data folder of ZooKeeper`)
  }
  if (basename(path) === 'version-2' || existsSync(join(path, 'version-2'))) return
  say(`There is no log in ${path} yet: waiting for one.`)
}

function describe({ zxid, time, sessionId, change }: LoggedTransaction): string {
  return `${zxid.padEnd(10)}  ${time}  session ${sessionId.padEnd(18)}  ${describeChange(change)}`
}

function describeChange(change: LoggedChange): string {
  const { type, path, dataLength, data, version, timeoutMs, ttlMs, ephemeral, paths, error, changes } = change
  const words: (string | undefined)[] = [
    type,
    path,
    ephemeral === true ? 'ephemeral' : undefined,
    ttlMs === undefined ? undefined : `ttl ${ttlMs} ms`,
    version === undefined ? undefined : `version ${version}`,
    dataLength === undefined ? undefined : count(dataLength, 'byte'),
    data,
    timeoutMs === undefined ? undefined : `timeout ${timeoutMs} ms`,
    paths === undefined || paths.length === 0 ? undefined : `with ${paths.join(' ')}`,
    error,
    changes === undefined ? undefined : `[${changes.map(describeChange).join('; ')}]`,
  ]
  return words.filter(word => word !== undefined).join(' ')
}
