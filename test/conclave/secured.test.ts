import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { EmbeddedServer } from '@conclave/server'
import { eventually, temporaryFolder, testCertificates, type TestProcess } from '@conclave/testing'
import { afterAll, expect, test } from 'vitest'
import { runConclave, startConclave } from '../support/conclave.ts'

const folder = temporaryFolder()
const path = (name: string): string => join(folder.path, name)

afterAll(() => folder.remove())

function conclave(args: readonly string[], env: Readonly<Record<string, string>> = {}): TestProcess {
  return startConclave(args, { cwd: folder.path, env })
}

test('secured servers - every command takes its credentials and certificates from a file', async () => {
  const { authority, server: certificate, client } = testCertificates()
  const server = await EmbeddedServer.start({
    dataDir: path('data'),
    port: 0,
    secure: { onPlainPort: true, tls: { ca: authority.cert, ...certificate, clientAuth: 'require' } },
    requiredSchemes: ['digest'],
  })
  writeFileSync(path('ca.pem'), authority.cert)
  writeFileSync(path('cert.pem'), client.cert)
  writeFileSync(path('key.pem'), client.key)
  writeFileSync(path('tasks.mjs'), 'export const double = text => text + text')
  const tls = { ca: 'ca.pem', cert: 'cert.pem', key: 'key.pem' }
  const { connectString: connect } = server
  writeFileSync(path('stranger.json'), JSON.stringify({ connect, tls }))
  const auth = [{ scheme: 'digest', auth: 'words:secret' }]
  writeFileSync(path('client.json'), JSON.stringify({ connect, tls, auth }))

  const stranger = await runConclave(['status', '--client-config', 'stranger.json'], { cwd: folder.path })
  expect(stranger).toMatchObject({ code: 1 })
  expect(stranger.stderr).toMatch(/the server requires authentication.*--client-config/)

  const options = ['--client-config', 'client.json']
  const up = conclave(['up', '--nodes', '1', '--tasks', 'tasks.mjs', ...options])
  await eventually(() => up.stderr.includes('is the leader'), { what: 'a leader' })
  const env = { CONCLAVE_CLIENT_CONFIG: path('client.json') }
  const run = conclave(['run', 'tasks#double', '--input', 'tasks.mjs'], env)
  expect(await run.ended).toMatchObject({ code: 0 })
  const status = await runConclave(['status', '--json', ...options], { cwd: folder.path })
  const doctor = await runConclave(['doctor', ...options], { cwd: folder.path })
  expect(doctor.stderr).toMatch(/^Checked 1 server and \d\d znodes/m)
  // A busy test machine can have other problems.
  expect(doctor.stdout).not.toContain('Everybody who can connect')
  const { leader } = JSON.parse(status.stdout) as { leader: { pid: number } }
  const visible = execFileSync('ps', ['-o', 'args=', '-p', `${up.pid},${leader.pid}`], { encoding: 'utf8' })
  expect(visible).toContain('client.json')
  expect(visible + up.stderr + run.stderr + status.stdout).not.toContain('secret')
  expect(await up.terminate()).toMatchObject({ code: 0 })
  await server.close()
})

test('protect - writes a private file with the connection and a new password, and nodes without it exit', async () => {
  const { authority, server: certificate } = testCertificates()
  const server = await EmbeddedServer.start({
    dataDir: path('open-data'),
    port: 0,
    secure: { onPlainPort: true, tls: certificate },
  })
  mkdirSync(path('open'))
  writeFileSync(path('open/ca.pem'), authority.cert)
  writeFileSync(
    path('open/client.json'),
    JSON.stringify({ connect: server.connectString, tls: { ca: 'ca.pem' } }),
  )
  const open = ['--client-config', 'open/client.json']
  const run = async (...args: string[]): Promise<[number | null, string]> => {
    const { code, stderr } = await runConclave(args, { cwd: folder.path })
    return [code, stderr]
  }
  const node = conclave(['join', ...open])
  await eventually(() => node.stderr.includes('is the leader'), { what: 'a leader' })
  expect(await run('protect', ...open)).toEqual([
    2,
    expect.stringContaining('name a file for a new password'),
  ])

  const [code, said] = await run('protect', ...open, '--out', 'new.json')
  expect([code, statSync(path('new.json')).mode & 0o777]).toEqual([0, 0o600])
  expect(said).not.toContain(JSON.parse(readFileSync(path('new.json'), 'utf8')).auth[0].auth)
  expect(await node.ended).toMatchObject({ code: 2 })
  expect(node.stderr).toContain("cluster 'default' has been protected")
  expect(await run('protect', '--client-config', 'new.json')).toEqual([
    0,
    'Cluster default is protected already.\n',
  ])
  expect(await run('protect', ...open, '--out', 'second.json')).toEqual([
    2,
    expect.stringContaining('other identities'),
  ])
  expect(existsSync(path('second.json'))).toBe(false)
  await server.close()
})
