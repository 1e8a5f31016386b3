import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'

const PROGRAM = `import { Session } from 'node:inspector'
const [session, urls] = [new Session(), []]
session.connect()
session.on('Debugger.scriptParsed', ({ params }) => urls.push(params.url))
session.post('Debugger.enable')
const report = () => console.log(['server/dist', 'asn1js'].filter(part => urls.some(url => url.includes(part))).join())
await import('@conclave/launcher')
await import('@conclave/hub/peers')
report()
const { newAccess } = await import('@conclave/hub')
report()
newAccess()
report()`

test('hub - commands load no server, and only a new certificate loads its libraries', () => {
  const options = { cwd: import.meta.dirname, encoding: 'utf8' } as const
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', PROGRAM], options)
  expect(output).toBe('\nserver/dist\nserver/dist,asn1js\n')
})
