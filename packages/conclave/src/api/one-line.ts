/** Joins the lines of a text, so that it can be part of a sentence. */
export function oneLine(text: string): string {
  return text
    .split(/[\r\n]/)
    .map(line => line.trim())
    .filter(line => line !== '')
    .join(' ')
}
