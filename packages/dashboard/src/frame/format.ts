const ordinals = new Intl.PluralRules('en', { type: 'ordinal' })
const ENDINGS: Readonly<Record<string, string>> = { one: 'st', two: 'nd', few: 'rd', other: 'th' }

/** `1,306`. */
export function number(value: number): string {
  return Math.round(value).toLocaleString('en-GB')
}

/** `0.4`, `1,306`: a rate, with a decimal if it is small. */
export function perSecond(value: number): string {
  return value > 0 && value < 10 ? value.toFixed(1) : number(value)
}

/** `0.05/s`, `2.5/s`: how often something has happened within a time. */
export function rate(times: number, withinMs: number): string {
  const value = (1_000 * times) / withinMs
  return `${value < 0.1 ? value.toFixed(2) : perSecond(value)}/s`
}

/** `31/01/2030, 09:00:00`, in the time zone of the browser. */
export function dateAndTime(atMs: number): string {
  return new Date(atMs).toLocaleString('en-GB')
}

/** `09:00:00`, in the time zone of the browser. */
export function timeOfDay(atMs: number): string {
  return new Date(atMs).toLocaleTimeString('en-GB')
}

/** `09:00:00` for a time of today, and `31/01/2030, 09:00:00` for any other. */
export function shortTime(atMs: number): string {
  return new Date(atMs).toDateString() === new Date().toDateString() ? timeOfDay(atMs) : dateAndTime(atMs)
}

/** `2nd`. */
export function ordinal(value: number): string {
  return `${value}${ENDINGS[ordinals.select(value)]}`
}

/** `1 node`, `2 nodes`. */
export function count(value: number, noun: string): string {
  return `${number(value)} ${noun}${value === 1 ? '' : 's'}`
}

/** `12 ms`, `4.0 s`, `1 min 6 s`, `2 h 5 min`, `14 d`: a time with its unit. */
export function duration(ms: number): string {
  if (ms > 0 && ms < 0.1) return `${Math.ceil(ms * 1_000)} µs`
  if (ms < 1_000) return `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`
  if (ms < 10_000) return `${(ms / 1_000).toFixed(1)} s`
  const seconds = Math.round(ms / 1_000)
  if (seconds < 60) return `${seconds} s`
  const minutes = Math.floor(seconds / 60)
  if (minutes < 60) return `${minutes} min${seconds % 60 === 0 ? '' : ` ${seconds % 60} s`}`
  const hours = Math.floor(minutes / 60)
  if (hours >= 48) return `${Math.floor(hours / 24)} d${hours % 24 === 0 ? '' : ` ${hours % 24} h`}`
  return `${hours} h${minutes % 60 === 0 ? '' : ` ${minutes % 60} min`}`
}

/** `just now`, `7 minutes ago`. */
export function ago(ms: number): string {
  const minutes = Math.floor(ms / 60_000)
  return minutes < 1 ? 'just now' : `${count(minutes, 'minute')} ago`
}

/** `812 bytes`, `3.1 MB`: a size with its unit. */
export function bytes(value: number): string {
  if (value < 1_000) return count(value, 'byte')
  const power = Math.min(3, Math.floor(Math.log10(value) / 3))
  const scaled = value / 1_000 ** power
  return `${scaled.toFixed(scaled < 100 ? 1 : 0)} ${['', 'kB', 'MB', 'GB'][power]}`
}

/** In the units in which the limits of queues are set. */
export function binaryBytes(value: number): string {
  if (value < 1_024) return count(value, 'byte')
  const power = Math.min(3, Math.floor(Math.log2(value) / 10))
  return `${Number((value / 1_024 ** power).toFixed(1))} ${['', 'KiB', 'MiB', 'GiB'][power]}`
}
