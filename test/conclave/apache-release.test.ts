// @module-tag current-zookeeper

import { once } from 'node:events'
import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { ApacheZooKeeper, TemporaryFolder } from '@conclave/testing'
import { ZooKeeper } from 'conclave'
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import { RELEASE_ARCHIVE, RELEASE_FOLDER } from '../../packages/launcher/dist/ensemble/apache/pinned.js'
import { installedZooKeeper } from '../../packages/launcher/dist/ensemble/installed-zookeeper.js'
import { currentZooKeeper } from '../../scripts/zookeeper.mjs'
import { readText } from '../architecture/repository.ts'
import { CONCLAVE } from '../cluster/support/hosts.ts'
import { blockOf, shell } from '../deploy/support/guides.ts'

let folder: TemporaryFolder
const path = (name: string): string => join(folder.path, name)
const program = (name: string, script: string): void =>
  writeFileSync(path(`node_modules/.bin/${name}`), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
const envOf = () => ({
  PATH: `${path('node_modules/.bin')}:${process.env['PATH']}`,
  XDG_DATA_HOME: path('home'),
  CONCLAVE_ZOOKEEPER_HOME: '',
  // Nothing listens on this port.
  MVNW_REPOURL: 'http://127.0.0.1:1',
})
const run = (script: string): Promise<string> => shell(script, { cwd: folder.path, env: envOf() })

beforeEach(() => {
  folder = new TemporaryFolder()
  mkdirSync(path('node_modules/.bin'), { recursive: true })
  program('conclave', `exec '${CONCLAVE.join("' '")}' "$@"`)
  // Tests use no network. `scripts/zookeeper.mjs` has fetched these jars with the same command and the real Maven.
  program('mvn', `cp -r '${currentZooKeeper}/lib' .`)
})
afterEach(() => folder.remove())

/** Packs the server's jar as Apache's archive has it. */
function makeArchive(top = RELEASE_ARCHIVE.replace('.tar.gz', '')): Promise<string> {
  return run(`mkdir -p ${top}/lib ${top}/conf; cp '${currentZooKeeper}'/lib/zookeeper-* ${top}/lib
    touch ${top}/conf/logback.xml; tar -czf ${RELEASE_ARCHIVE} ${top}
    sha512sum ${RELEASE_ARCHIVE} | tee ${RELEASE_ARCHIVE}.sha512`)
}

test('release - servers use it unless the user names another, and a second run finds damage', async () => {
  const home = path(`home/conclave/${RELEASE_FOLDER}`)
  expect(await run(blockOf('without-a-hub/ensemble', 'ensemble install\n'))).toBe(`${home}\n`)
  expect(installedZooKeeper(envOf()).classPath).toBe(`${home}/lib/*`)
  const own = { ...envOf(), CONCLAVE_ZOOKEEPER_HOME: currentZooKeeper }
  expect(installedZooKeeper(own).classPath).toBe(`${currentZooKeeper}/lib/*`)
  expect(() => installedZooKeeper({ ...envOf(), PATH: '' })).toThrow("install default-jre-headless'")
  appendFileSync(`${home}/lib/${RELEASE_FOLDER}.jar`, 'x')
  await expect(run('conclave ensemble install')).rejects.toThrow(`.jar in ${home} is missing or damaged`)
})

test('release - a wrong jar, a failure of Maven and a missing Maven leave nothing behind', async () => {
  program('mvn', `cp -r '${currentZooKeeper}/lib' .; echo >>lib/${RELEASE_FOLDER}.jar`)
  await expect(run('conclave ensemble install')).rejects.toThrow('does not match its pinned SHA-256')
  program('mvn', 'echo "[ERROR] no route"; exit 1')
  await expect(run('conclave ensemble install')).rejects.toThrow('mvn has failed: [ERROR] no route')
  await expect(run('PATH=/none node_modules/.bin/conclave ensemble install')).rejects.toThrow(
    /install --from .*\n.*cannot download .* the connection to 127.0.0.1:1 has failed/,
  )
  expect(readdirSync(path('home/conclave'))).toEqual([])
})

test('release - an archive needs its checksum and the pinned version, from a file or a URL', async () => {
  const install = blockOf('without-a-hub/ensemble', 'install --from').trim()
  await makeArchive('apache-zookeeper-3.8.0-bin')
  await expect(run(install)).rejects.toThrow('for another release')
  const [sha512] = (await makeArchive()).split(' ')
  await expect(run(`${install} --sha512 ${'0'.repeat(128)}`)).rejects.toThrow('does not match its SHA-512')

  const server = createServer(({ url = '' }, response) => {
    if (existsSync(path(url))) response.end(readFileSync(path(url)))
    else response.writeHead(404).end()
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const download = `conclave ensemble install --out web --from http://127.0.0.1:${(server.address() as AddressInfo).port}`
  await expect(run(`${download}/none`)).rejects.toThrow(/none: .* answers with status 404: name apache/)
  await run(`cd "$(${download}/${RELEASE_ARCHIVE})"; sha256sum --check SHA256SUMS; test -f conf/logback.xml`)

  await expect(run(`rm *.sha512; ${install}`)).rejects.toThrow("put Apache's checksum file there")
  await run(`${install} --sha512 ${sha512}`)
  expect(installedZooKeeper(envOf()).classPath).toContain(`${RELEASE_FOLDER}/conf:`)
})

test("release - every user can read it under a strict umask, but the user's data folder stays private", async () => {
  await makeArchive()
  for (const flags of ['--out opt/maven', `--out opt/archive --from ${RELEASE_ARCHIVE}`, ''])
    await run(`umask 027; conclave ensemble install ${flags}`)
  expect(await run('find opt ! -perm -o=r -o -type d ! -perm -o=x')).toBe('')
  expect(await run('stat -c %a home home/conclave')).toBe('750\n750\n')
})

test("release - the hub's Dockerfile puts it where its variable points", async () => {
  const dockerfile = readText('deploy/hub/Dockerfile')
  await run(/^RUN (.*ensemble install.*)/m.exec(dockerfile)![1]!)
  const home = path(/CONCLAVE_ZOOKEEPER_HOME=\/app(\S+)/.exec(dockerfile)![1]!)
  expect(installedZooKeeper({ ...envOf(), CONCLAVE_ZOOKEEPER_HOME: home }).classPath).toBe(`${home}/lib/*`)
})

test('release - when FIPS mode refuses SASL, the client, commands and doctor name the setting', async () => {
  const module = 'org.apache.zookeeper.server.auth.DigestLoginModule'
  writeFileSync(path('jaas.conf'), `Server { ${module} required user_bob="secret"; };`)
  await using server = await ApacheZooKeeper.start({
    systemProperties: { 'java.security.auth.login.config': path('jaas.conf') },
  })
  const { connectString: connect } = server
  const sasl = { username: 'bob', password: 'secret' }
  const setting = blockOf('security', 'fips-mode').trim()
  const advice = expect.stringContaining(setting)
  await expect(ZooKeeper.connect(connect, { sasl })).rejects.toMatchObject({
    code: 'AUTH_FAILED',
    message: advice,
  })
  writeFileSync(path('client.json'), JSON.stringify({ connect, sasl }), { mode: 0o600 })
  await expect(run('conclave zk --client-config client.json ls /')).rejects.toThrow(
    /fips-mode=false in zoo.cfg\n$/,
  )
  await expect(run('conclave doctor --client-config client.json')).rejects.toMatchObject({ stdout: advice })

  await server.restart(Object.fromEntries([setting.split('=')]))
  await using _ = await ZooKeeper.connect(connect, { sasl })
  await expect(ZooKeeper.connect(connect, { sasl: { ...sasl, password: 'wrong' } })).rejects.toThrow(
    'the credentials were refused',
  )
})
