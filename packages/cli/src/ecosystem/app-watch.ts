// Reads which files restart an app.

import { isRecord } from '@conclave/core'
import type { AppSettings } from '@conclave/host/daemon/plan/planned-app'
import { splitWords, type Fields } from './app-fields.ts'

/** Throws `UsageError` for a wrong `watch`. */
export function watchSettingsOf(fields: Fields): Pick<AppSettings, 'watch' | 'ignoreWatch'> {
  const words = fields.words('watch')
  const isExclusion = (word: string): boolean => word.startsWith('!')
  const ignored = [...ignoredOf(fields), ...words.filter(isExclusion).map(word => word.slice(1))]
  if (words.length === 0 && Array.isArray(fields.peek('watch')))
    fields.warn('an empty watch list watches nothing, but the whole folder under pm2; write true or false')
  return {
    watch: watchedPathsOf(words.filter(word => !isExclusion(word))),
    ignoreWatch: ignored.length === 0 ? undefined : ignored,
  }
}

/** A pattern stands for the folder in which it begins. */
function watchedPathsOf(paths: readonly string[]): readonly string[] | undefined {
  if (/^(|true|false|yes|no|on|off)$/i.test(paths.join()))
    return /^(true|yes|on)$/i.test(paths.join()) ? ['.'] : undefined
  return paths.map(path => path.replace(/[^\\/]*[*?{[].*/, '') || '.')
}

function ignoredOf(fields: Fields): readonly string[] {
  const [given = [], options] = [fields.any('ignore_watch'), fields.any('watch_options')]
  const { ignored, ...others } = isRecord(options) ? options : {}
  if (Object.keys(others).length > 0)
    fields.warn(
      `watch_options.${Object.keys(others).join(', ')} has no effect; the agent polls, and follows no links`,
    )
  const entries = [ignored ?? (typeof given === 'string' ? splitWords(given) : given)].flat()
  const patterns = entries.filter(entry => typeof entry === 'string')
  if (patterns.length < entries.length)
    fields.warn('ignore_watch takes only paths and glob patterns, so its other entries ignore nothing')
  return patterns.filter(pattern => pattern !== '')
}
