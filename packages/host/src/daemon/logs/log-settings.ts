// Decides which lines go into the log files that an app names, and how they look there. It does no I/O.

/** All paths are absolute, with their links unresolved. */
export interface LogSettings {
  readonly outFile?: string | undefined
  readonly errorFile?: string | undefined
  /** Gets both streams. */
  readonly combinedFile?: string | undefined
  /** Whether each replica has its own files, as `out-0.log` for `out.log`. */
  readonly numbersFiles?: boolean | undefined
  /** These paths keep a number at their end, which the replica's number would otherwise replace, as under pm2. */
  readonly wholePaths?: readonly string[] | undefined
  /** See `formatDate`. */
  readonly dateFormat?: string | undefined
  readonly isJson?: boolean | undefined
}

export interface ReplicaLines {
  readonly name: string
  readonly place: number
  readonly isError: boolean
  /** Whole lines, with one byte in each character. */
  readonly text: string
}

const ENDING = /(-\d+)?\.log$/
const TOKEN = /\[([^\]]+)\]|YYYY|YY|M{1,4}|D{1,2}|d{1,4}|H{1,2}|h{1,2}|m{1,2}|s{1,2}|SSS|Z{1,2}|[aA]/g
const MONTHS = 'January February March April May June July August September October November December'.split(
  ' ',
)
const DAYS = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ')

export function pathsOf(
  settings: LogSettings,
  { place, isError }: Pick<ReplicaLines, 'place' | 'isError'>,
): readonly string[] {
  const paths = [isError ? settings.errorFile : settings.outFile, settings.combinedFile]
  return [...new Set(paths.filter(path => path !== undefined))].map(path =>
    settings.numbersFiles
      ? path.replace(settings.wholePaths?.includes(path) ? /\.log$/ : ENDING, `-${place}.log`)
      : path,
  )
}

/**
 * Returns the value for `wholePaths`: the paths whose numbered files would also be files of `others` under another name.
 * pm2 needs no such rule, because it numbers the replicas of all apps together.
 */
export function collidingPathsOf(
  own: LogSettings,
  others: readonly LogSettings[],
  replicas: number,
): readonly string[] {
  const namedPaths = (settings: LogSettings): readonly string[] =>
    [settings.outFile, settings.errorFile, settings.combinedFile].filter(path => path !== undefined)
  const collides = (path: string, other: string, isNumbered: boolean = false): boolean =>
    other !== path &&
    other.replace(ENDING, '.log') === path.replace(ENDING, '.log') &&
    (isNumbered || Number(/-(\d+)\.log$/.exec(other)?.[1]) < replicas)
  return (own.numbersFiles ? namedPaths(own) : []).filter(
    path =>
      /-\d+\.log$/.test(path) &&
      others.some(other => namedPaths(other).some(each => collides(path, each, other.numbersFiles))),
  )
}

/** The result has one byte in each character. */
export function formatLines({ dateFormat, isJson }: LogSettings, lines: ReplicaLines, date: Date): string {
  const { name, place, isError, text } = lines
  if (!isJson) return dateFormat === undefined ? text : withTimestamps(text, dateFormat, date)
  const fields = {
    timestamp: timestampOf(dateFormat, date),
    type: isError ? 'err' : 'out',
    process_id: place,
    app_name: name,
  }
  return text.replace(/[^\n]*\n/g, message => `${JSON.stringify({ message, ...fields })}\n`)
}

/** Starts each line with the time. Without a format, that is the time in UTC, as in ISO 8601. */
export function withTimestamps(text: string, format: string | undefined, date: Date): string {
  const prefix = `${timestampOf(format, date)}: `
  return `${prefix}${text.slice(0, -1).split('\n').join(`\n${prefix}`)}\n`
}

function timestampOf(format: string | undefined, date: Date): string {
  return format === undefined ? date.toJSON() : Buffer.from(formatDate(format, date)).toString('latin1')
}

/** Formats the local time with the tokens of Day.js, which pm2 uses. Text in square brackets stays as it is. */
export function formatDate(format: string, date: Date): string {
  return format.replace(
    TOKEN,
    (token: string, literal: string | undefined) => literal ?? valueOf(token, date),
  )
}

function valueOf(token: string, date: Date): string {
  const { length } = token
  const padded = (value: number, digits: number = length): string => String(value).padStart(digits, '0')
  const named = (name: string): string => (length === 4 ? name : name.slice(0, length))
  switch (token[0]) {
    case 'Y':
      return padded(date.getFullYear()).slice(-length)
    case 'M':
      return length > 2 ? named(MONTHS[date.getMonth()]!) : padded(date.getMonth() + 1)
    case 'D':
      return padded(date.getDate())
    case 'd':
      return length > 1 ? named(DAYS[date.getDay()]!) : String(date.getDay())
    case 'H':
      return padded(date.getHours())
    case 'h':
      return padded(date.getHours() % 12 || 12)
    case 'm':
      return padded(date.getMinutes())
    case 's':
      return padded(date.getSeconds())
    case 'S':
      return padded(date.getMilliseconds())
    case 'Z': {
      const minutes = Math.abs(date.getTimezoneOffset())
      const parts = [padded(Math.floor(minutes / 60), 2), padded(minutes % 60, 2)]
      return (date.getTimezoneOffset() > 0 ? '-' : '+') + parts.join(length === 1 ? ':' : '')
    }
    default: {
      const half = date.getHours() < 12 ? 'am' : 'pm'
      return token === 'A' ? half.toUpperCase() : half
    }
  }
}
