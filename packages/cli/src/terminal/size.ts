export function sizeOf(bytes: number): string {
  const power = [3, 2, 1].find(each => bytes >= 1_024 ** each) ?? 0
  return `${Number((bytes / 1_024 ** power).toFixed(1))} ${['bytes', 'KiB', 'MiB', 'GiB'][power]}`
}
