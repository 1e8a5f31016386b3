/** Joins the lines of a text, so that it can be part of a sentence. */
export function oneLine(text: string): string {
  return text
    .split(/[\r\n]/)
    .map(line => line.trim())
    .filter(line => line !== '')
    .join(' ')
}

/** Formats a number with its noun: `1 task`, `2 tasks`. */
export function count(number: number, noun: string): string {
  // Loading the locale takes a tenth of a short command's time.
  const digits = Number.isInteger(number) && Math.abs(number) < 1_000 ? number : number.toLocaleString('en')
  return `${digits} ${noun}${number === 1 ? '' : 's'}`
}

/** Formats a duration in its two largest units: `12 s`, `3 min 12 s`, `5 h`, `2 d 5 h`. */
export function duration(durationMs: number): string {
  const seconds = Math.floor(durationMs / 1000)
  const units: [number, string][] = [
    [Math.floor(seconds / 86_400), 'd'],
    [Math.floor(seconds / 3_600) % 24, 'h'],
    [Math.floor(seconds / 60) % 60, 'min'],
    [seconds % 60, 's'],
  ]
  const first = units.findIndex(([number, unit]) => number > 0 || unit === 's')
  return units
    .slice(first, first + 2)
    .filter(([number], i) => i === 0 || number > 0)
    .map(([number, unit]) => `${number} ${unit}`)
    .join(' ')
}
