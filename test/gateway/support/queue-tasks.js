export { echo, needsFile } from '../../cluster/support/queue-tasks.js'

export function resize(photo) {
  if (photo.includes('broken')) throw new TypeError(`${photo} is no image`)
  return `small ${photo}`
}

export async function publish({ photos, embargoMs }, { step, spawn, sleep, waitFor }) {
  await step('create', () => ({ album: 7, at: new Date(0) }))
  await Promise.allSettled(photos.map(photo => spawn(`resize ${photo}`, 'resize', photo, { attempts: 1 })))
  const editor = await waitFor('approved', { timeoutMs: 86_400_000 })
  await sleep('embargo', embargoMs)
  return `approved by ${editor}`
}

export async function gallery(photos, { map, waitFor }) {
  await map('thumbnails', 'resize', photos, { attempts: 1, allowFailures: true })
  await waitFor('approved')
  return 'x'.repeat(300 * 1024)
}

export function tells(text, { log, progress }) {
  progress({ done: 1 })
  log(text)
}
