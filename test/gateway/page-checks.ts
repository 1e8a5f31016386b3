import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type { Page } from 'playwright-core'

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')

/** With this folder, the tests also take a picture of each view. */
const PICTURES = process.env['CONCLAVE_PICTURES']
/** `npm run picture` takes the pictures of the README and the guide into this folder. */
export const README_PICTURES = process.env['CONCLAVE_PICTURE']
export const PHONE = { width: 390, height: 844 }

export async function takePicture(page: Page, name: string): Promise<void> {
  if (PICTURES === undefined) return
  await page.evaluate('scrollTo(0, 0)')
  await page.screenshot({ path: join(PICTURES, `${name}.png`), fullPage: true })
}

/** The elements that reach beyond the page, or make a part of it scroll sideways. Only data may do that. */
export function tooWide(page: Page): Promise<string[]> {
  return page.evaluate(`[...document.querySelectorAll('#app *')]
    .filter(each => each.checkVisibility() && each.closest('.skip, pre *, .tree *, [role=log] *') === null)
    .filter(each => each.getBoundingClientRect().right > innerWidth + 0.5 || each.getBoundingClientRect().left < -0.5)
    .map(each => each.tagName + '.' + each.getAttribute('class') + ' ' + each.textContent.slice(0, 20))
    .slice(0, 8)`)
}

/** The ids of rules that the page breaks. */
export async function brokenRules(page: Page): Promise<string[]> {
  await page.evaluate(axe)
  return page.evaluate(async () => {
    const { violations } = await (
      globalThis as unknown as { axe: { run(): Promise<{ violations: { id: string }[] }> } }
    ).axe.run()
    return violations.map(({ id }) => id)
  })
}

/** Whether the page shows the time without a leader. The stopwatch starts in an effect, and draws in the following frame. */
export async function showsStopwatch(page: Page): Promise<boolean> {
  for (let frame = 0; frame < 5; frame++) await page.evaluate('new Promise(requestAnimationFrame)')
  return page.getByText('without a leader').isVisible()
}
