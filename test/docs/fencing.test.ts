import { EmbeddedServerProcess, leakGuard, temporaryFolder, TestProcess } from '@conclave/testing'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { ExamplePrograms } from './example-programs.ts'
import { examplesIn, root } from './examples.ts'

const GUIDE = 'docs/guides/fencing.md'

describe('docs - the examples of the guide to fencing work', () => {
  const assertClean = leakGuard()
  let server: EmbeddedServerProcess
  let store: Server
  beforeAll(async () => {
    server = await EmbeddedServerProcess.start()
    store = objectStore()
    await once(store.listen(0, '127.0.0.1'), 'listening')
  })
  afterAll(async () => {
    store.close()
    store.closeAllConnections()
    await server.close()
    await assertClean()
  })

  test('docs - the examples in TypeScript', async () => {
    const { port } = store.address() as AddressInfo
    const examples = examplesIn(GUIDE).map(example => ({
      ...example,
      code: example.code.replace('127.0.0.1:9000', `127.0.0.1:${port}`),
    }))
    expect(examples).toHaveLength(4)
    const programs = new ExamplePrograms('fencing', examples, server.connectString)
    programs.build()
    await Promise.all(examples.map(example => programs.run(example)))
  })

  test('docs - the shell script: a later holder takes over, an earlier one fails', async () => {
    await using folder = temporaryFolder()
    mkdirSync(join(folder.path, 'report', '0'), { recursive: true })
    const [script = ''] = blocksOf('sh')
    const run = async (token: number): Promise<number | null> => {
      const env = { CONCLAVE_FENCING_TOKEN: String(token) }
      return (await new TestProcess('sh', ['-c', script], { cwd: folder.path, env }).ended).code
    }
    expect([await run(9), await run(10), await run(9)]).toEqual([0, 0, 1])
    expect(readdirSync(join(folder.path, 'report'))).toEqual(['10'])
  })

  test(
    'docs - the SQL: a later holder takes over, an earlier one changes nothing',
    {
      tags: ['curator-and-kazoo'],
    },
    async () => {
      const program = new TestProcess('python3', ['-c', IN_SQLITE, ...blocksOf('sql')])
      expect(await program.ended, program.stderr).toMatchObject({ code: 0 })
      // Two holders take over and write. Then the first one tries to write, and to take over again.
      expect(program.stdout).toBe("1 1 1 1 0 0 ('second', 10)\n")
    },
  )
})

/** Runs the two statements for two holders, and prints how many rows each statement has changed. */
const IN_SQLITE = `
import sqlite3, sys
take_over, write = sys.argv[1:]
db = sqlite3.connect(":memory:")
db.execute("CREATE TABLE reports (id, body, fencing_token BIGINT NOT NULL DEFAULT 0)")
db.execute("INSERT INTO reports (id) VALUES (1)")
first, second = {"id": 1, "token": 9, "body": "first"}, {"id": 1, "token": 10, "body": "second"}
steps = [(take_over, first), (write, first), (take_over, second), (write, second), (write, first), (take_over, first)]
changes = [db.execute(sql, holder).rowcount for sql, holder in steps]
print(*changes, db.execute("SELECT body, fencing_token FROM reports").fetchone())
`

function blocksOf(language: string): readonly string[] {
  const guide = readFileSync(`${root}${GUIDE}`, 'utf8')
  return [...guide.matchAll(new RegExp(`^\`\`\`${language}\n([\\s\\S]*?)^\`\`\``, 'gm'))].map(
    match => match[1]!,
  )
}

/** One object with the conditional writes of HTTP (RFC 9110, If-Match). Its ETag is a hash of the content, as in S3. */
function objectStore(): Server {
  let object = JSON.stringify({ fencingToken: '0', status: 'new' })
  const etag = (): string => `"${createHash('md5').update(object).digest('hex')}"`
  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const content = await text(request)
    if (request.method === 'PUT') {
      if (request.headers['if-match'] !== etag()) return void response.writeHead(412).end()
      object = content
    }
    response.writeHead(200, { etag: etag() }).end(request.method === 'PUT' ? '' : object)
  }
  return createServer((request, response) => void answer(request, response))
}
