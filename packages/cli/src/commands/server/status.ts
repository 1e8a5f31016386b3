import { ConclaveError, formatEndpoint } from '@conclave/core'
import { Command } from 'commander'
import { serverStatus, type ServerStatus } from '@conclave/launcher'
import { duration } from '@conclave/host/base/wording'
import { Exit, ExitCode } from '../../exit.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { toJson } from '../../terminal/output.ts'
import { folderOf, settingsOf } from './options.ts'

interface StatusOptions {
  readonly json?: true
}

/** `conclave server status`: whether a server runs on a folder, and its state. */
export function statusCommand(): Command {
  return new Command('status')
    .description("show the server's status and metrics; exits with code 1 if it is down or unresponsive")
    .option('--json', 'print one JSON object')
    .addHelpText('after', '\nExample:\n  $ conclave server status --data-dir ./zookeeper --json')
    .action(status)
}

async function status({ json }: StatusOptions, command: Command): Promise<void> {
  const folder = await folderOf(command)
  const found = await serverStatus(folder, settingsOf(command).config)
  if (found.state === 'stopped' && json === undefined) {
    throw new ConclaveError(`no server runs on ${folder}`, { code: 'NO_SERVER' })
  }
  const output = await LineWriter.open(undefined)
  await output.write(json ? toJson(found) : describe(found))
  await output.end()
  if (found.state !== 'running') throw new Exit(ExitCode.failure)
}

const STATES: Readonly<Record<ServerStatus['state'], string>> = {
  running: 'running',
  notListening: 'its process lives, but does not listen: it is starting, or ending',
  notAnswering: 'its process lives, but does not answer',
  stopped: 'stopped',
}

/** Uses the format of Apache's `srvr`, so that scripts find the mode in the expected place. */
function describe(found: ServerStatus): string {
  const { state, dataDir, pid, host, port, uptimeMs, mode, sessions, znodes, zxid } = found
  const facts: Record<string, string | number | undefined> = {
    Server: STATES[state],
    Process: pid,
    Address: host === undefined || port === undefined ? undefined : formatEndpoint({ host, port }),
    Uptime: uptimeMs === undefined ? undefined : duration(uptimeMs),
    Mode: mode,
    Sessions: sessions,
    'Node count': znodes,
    Zxid: zxid,
    Data: dataDir,
  }
  return Object.entries(facts)
    .flatMap(([name, value]) => (value === undefined ? [] : [`${name}: ${value}`]))
    .join('\n')
}
