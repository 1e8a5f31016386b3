// @module-tag ci

import '../../support/pauses/virtual-modules.ts'
import { expect, test } from 'vitest'
import { findFaults, nameOf, play, type Pause } from '../../support/pauses/pauses.ts'
import { STORIES } from '../../support/pauses/stories.ts'

/** `npm run test:stress -- pauses` asks for all pauses. A fault names its own pause, whose run then prints the logs. */
const { CONCLAVE_ALL_PAUSES: wantsAll, CONCLAVE_PAUSE: only } = process.env
const HARMFUL = /^(multi|delete|setData|disk\.|store\.delete|leader\.(frame|change))/
/** These records hold no work, and each story writes them. */
const BOOKKEEPING = /-marks\/|\/(store-claims|roster|audit|usage|counter|plan)\b/

/** By default, each process pauses before the first request of each kind that can do harm. */
function choose(pauses: readonly Pause[]): readonly Pause[] {
  if (wantsAll !== undefined) return pauses
  if (only !== undefined) return pauses.filter(pause => nameOf(pause) === only)
  const kindOf = ({ process, request, length }: Pause) =>
    `${process} ${request.replaceAll(/[\da-f-]{8,}|\d+/g, '')} ${length}`
  return pauses
    .filter(({ request, side }) => side === 'before' && HARMFUL.test(request) && !BOOKKEEPING.test(request))
    .filter((pause, at, all) => all.findIndex(other => kindOf(other) === kindOf(pause)) === at)
}

for (const story of STORIES) {
  const { title, isVariant } = story
  const options = { tags: isVariant ? ['full'] : [], ...(wantsAll !== undefined && { timeout: 0 }) }
  test(`pauses - no promise breaks when ${title}`, options, async () => {
    const pauses = choose(await play(story))
    const faults = await findFaults(story, pauses)
    if (wantsAll !== undefined)
      process.stdout.write([`${pauses.length} pauses: ${title}`, ...faults, ''].join('\n'))
    expect(faults).toEqual([])
  })
}

test('pauses - a backup that pauses before its listing names the time of that listing', async () => {
  const story = STORIES.find(({ title }) => title.includes('during a backup'))!
  const pauses = (await play(story)).filter(({ request }) =>
    request.startsWith('setData /conclave/test/backups/'),
  )
  expect(pauses).not.toEqual([])
  expect(await findFaults(story, pauses)).toEqual([])
})
