import { resolve } from 'node:path'
import { expandHome } from '@conclave/core'
import type { LogSettings } from '@conclave/host/daemon/logs/log-settings'
import type { Fields } from './app-fields.ts'
import type { AppPlace } from './app-command.ts'

/** The format for `time: true`. */
const TIME_FORMAT = 'YYYY-MM-DDTHH:mm:ss'
/** These paths name no file. The agent's own output has each line already. */
const NO_FILE = /^(NULL|\/dev\/(null|stdout|stderr|fd\/[12])|\/proc\/self\/fd\/[12])$/

/** Returns `undefined` if the app has no such setting. Throws `UsageError`. */
export function logSettingsOf(
  fields: Fields,
  { cwd, nameOf }: Omit<AppPlace, 'searchPath'>,
): LogSettings | undefined {
  const pathOf = (...keys: readonly string[]): string | undefined => {
    const given = fields.text(...keys)
    if (given === 'true')
      fields.warn(`${keys[0]} needs a path, because there is no default folder for such files`)
    if (given === undefined || /^(true|false)$/.test(given) || NO_FILE.test(given)) return undefined
    return nameOf(resolve(cwd, expandHome(given)))
  }
  const files = {
    outFile: pathOf('out_file', 'out_log', 'output', 'out'),
    errorFile: pathOf('error_file', 'err_log', 'err_file', 'err', 'error'),
    combinedFile: pathOf('log_file', 'log'),
  }
  const format = fields.text('log_date_format')
  const dateFormat = fields.flag('time') ? TIME_FORMAT : format
  const [merges, combines] = [fields.flag('merge_logs'), fields.flag('combine_logs')]
  const isJson = fields.text('log_type') === 'json'
  const hasFiles =
    fields.flag('disable_logs') !== true && Object.values(files).some(path => path !== undefined)
  if (!hasFiles) return dateFormat === undefined ? undefined : { dateFormat }
  return { ...files, dateFormat, isJson, numbersFiles: !(combines || (merges ?? mergesByDefault(fields))) }
}

/** pm2 decides this before it derives the cluster mode from `instances`, and counts `max` as no number. */
function mergesByDefault(fields: Fields): boolean {
  const instances = Number.parseInt(String(fields.peek('instances')))
  return !String(fields.peek('exec_mode')).startsWith('cluster') && !instances
}
