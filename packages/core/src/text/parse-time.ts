const DAY = String.raw`(?<year>\d{4})-?(?<month>\d\d)-?(?<day>\d\d)`
const CLOCK = String.raw`(?<hour>\d\d):?(?<minute>\d\d)(?::?(?<second>\d\d)(?:[.,](?<fraction>\d{1,12}))?)?`
/** Go and Java print the name of the zone behind its offset. The offset decides. */
const ZONE_NAME = String.raw`(?: [a-z]{3,5}|\[[\w/+-]{1,60}\])?`
const ZONE = String.raw` ?(?:(?<utc>Z|UTC|GMT)|(?<sign>[+-])(?<hours>\d\d)(?::?(?<minutes>\d\d))?)${ZONE_NAME}`
const TIME = new RegExp(`^${DAY}[T ]${CLOCK}(?:${ZONE})?$`, 'i')

/**
 * Reads an ISO 8601 time from 1970 on, also in the forms that databases and other languages print. Returns milliseconds since
 * 1970, or `undefined` for anything else. `withoutZone` says what a time without a zone means.
 *
 * @internal
 */
export function parseTime(text: string, withoutZone: 'local' | 'invalid'): number | undefined {
  const parts = TIME.exec(text.trim())?.groups
  if (parts === undefined) return undefined
  const { year, month, day, hour, minute, second = '00', fraction = '' } = parts
  const { utc, sign, hours, minutes = '00' } = parts
  const zone = sign === undefined ? (utc === undefined ? '' : 'Z') : `${sign}${hours}:${minutes}`
  if (zone === '' && withoutZone === 'invalid') return undefined
  const date = `${year}-${month}-${day}`
  const atMs = Date.parse(`${date}T${hour}:${minute}:${second}.${fraction.padEnd(3, '0').slice(0, 3)}${zone}`)
  // `Date` turns February 30 into a day in March.
  return atMs >= 0 && new Date(date).toJSON().startsWith(date) ? atMs : undefined
}

/**
 * Reads a day, such as `2030-01-31` or `20300131`. Returns its start in this zone, or `undefined` for anything else.
 *
 * @internal
 */
export function parseDay(text: string, zone: 'local' | 'utc'): number | undefined {
  const day = /^(\d{4})(-?)(\d\d)\2(\d\d)$/.exec(text.trim())
  if (day === null) return undefined
  return parseTime(`${day[1]}-${day[3]}-${day[4]}T00:00${zone === 'utc' ? 'Z' : ''}`, 'local')
}
