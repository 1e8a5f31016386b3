import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { shippedFile } from '@conclave/core'
import type { Context, Hono } from 'hono'
import { cookieFor, type AccessPolicy } from './access.ts'
import { HttpError } from './problem.ts'

const FILES: Readonly<Record<string, readonly [name: string, type: string]>> = {
  '/': ['page.html', 'text/html; charset=utf-8'],
  '/page.js': ['page.js', 'text/javascript; charset=utf-8'],
  '/page.css': ['page.css', 'text/css; charset=utf-8'],
}

/** The page loads nothing from other hosts, and no other site can show it in a frame. */
const POLICY =
  "default-src 'self'; img-src 'self' data:; frame-ancestors 'none'; base-uri 'none'; form-action 'none'"

/**
 * Serves the dashboard. Everybody may load it, because it contains no data. `/?token=...` stores the token in a cookie, which
 * other sites cannot use.
 */
export function servePage(app: Hono<never>, policy: AccessPolicy): void {
  for (const [path, [name, type]] of Object.entries(FILES)) {
    const content = readFileSync(
      shippedFile('the dashboard', () => new URL(`../page/${name}`, import.meta.url)),
    )
    const headers = {
      'Content-Type': type,
      'Content-Security-Policy': POLICY,
      'Cache-Control': 'no-cache',
      ETag: `"${createHash('sha256').update(content).digest('base64url')}"`,
    }
    app.get(path, (context: Context) => {
      const token = context.req.query('token')
      if (path === '/' && token !== undefined) return withToken(token, context.req.header('host'), policy)
      if (context.req.header('If-None-Match') === headers.ETag)
        return new Response(null, { status: 304, headers })
      return new Response(content, { headers })
    })
  }
}

/** Removes the token from the address, so that it does not stay in the history of the browser. */
function withToken(token: string, host: string | undefined, { control, cookie }: AccessPolicy): Response {
  if (control.grantOf(token) === undefined) {
    if (control.policy.hasGivenToken && token !== '') throw new HttpError(401, 'this token is wrong')
    // A bookmark may have the random token of an earlier start.
    return new Response(null, { status: 303, headers: { Location: '/' } })
  }
  const attributes = `HttpOnly; SameSite=Strict; Path=/${control.certificate === undefined ? '' : '; Secure'}`
  const setCookie = `${cookieFor(cookie, host)}=${encodeURIComponent(token)}; ${attributes}`
  return new Response(null, { status: 303, headers: { Location: '/', 'Set-Cookie': setCookie } })
}
