// Runs the HAProxy configuration of docs/guides/three-machines.md in front of an agent with that guide's flags.
// @module-tag root
// @module-tag haproxy

import { eventually } from '@conclave/testing'
import { expect, onTestFailed, test } from 'vitest'
import { readText } from '../architecture/repository.ts'
import { addressOf, CONCLAVE, Hosts } from '../cluster/support/hosts.ts'
import { printed, Stage } from '../support/stage.ts'
import { program } from '../support/programs.ts'
import { blockOf, shell } from './support/guides.ts'

const [MACHINE, CLIENT] = [0, 1]
const ipv6Of = (host: number): string => `fd00::${host + 1}`
const FLAGS = / (--listen .*) --connect /
  .exec(blockOf('three-machines', 'conclave up'))!
  .slice(1)
  .join(' ')
  .replaceAll("'", '')
const [TLS] = /bind :443[^`]*/.exec(readText('docs/guides/three-machines.md'))!
const DEFAULTS =
  'global\nmaxconn 100\ndefaults\nmode http\ntimeout connect 5s\ntimeout client 50s\ntimeout server 50s\n'
const APP = `require('http').createServer(({ headers }, response) => response.end(JSON.stringify(headers))).listen(process.env.PORT)`
const FORGED = [
  'X-Forwarded-For',
  'X-Forwarded-Proto',
  'X-Forwarded-Host',
  'X_Forwarded_For',
  'Forwarded',
  'X-Real-IP',
]

test("balancer - starts without two names, uses IPv4 inside, and tells the application each client's address and protocol", async () => {
  using hosts = new Hosts(2)
  await using stage = new Stage()
  const start = (host: number, command: readonly string[]) => {
    const child = hosts.start(host, command, { cwd: stage.path(''), env: stage.env })
    stage.own({ close: () => child.terminate() })
    onTestFailed(() => void process.stderr.write(child.stderr))
    return child
  }
  for (const host of [MACHINE, CLIENT]) hosts.ip(host, `address add ${ipv6Of(host)}/64 dev cable nodad`)
  stage.write('hosts', `${ipv6Of(MACHINE)} host-2\n${addressOf(MACHINE)} host-2\n`)
  stage.write('app.cjs', APP)
  const certificate = stage.path('shop.pem')
  await shell(`openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=shop -keyout - >'${certificate}'`)
  const tls = TLS.replace('/etc/haproxy/shop.pem', certificate)
  stage.write('haproxy.cfg', `${DEFAULTS}${blockOf('three-machines', 'listen shop')}  ${tls}\n`)

  const up = `up --name shop -n 1 ${FLAGS} -- node app.cjs`.split(' ')
  stage.own({ close: () => stage.conclave('server stop').ended })
  await printed(start(MACHINE, [...CONCLAVE, ...up]), 'Look at it with')
  const withNames = ['unshare', '--mount', 'sh', '-ec', 'mount --bind hosts /etc/hosts; exec "$0" "$@"']
  start(MACHINE, [...withNames, program('haproxy'), '-db', '-f', 'haproxy.cfg'])

  const forged = FORGED.flatMap(name => ['-H', `${name}: forged`])
  for (const protocol of ['http', 'https'])
    for (const [server, client] of [
      [addressOf(MACHINE), addressOf(CLIENT)],
      [`[${ipv6Of(MACHINE)}]`, ipv6Of(CLIENT)],
    ]) {
      const headers = await eventually(async () => {
        const url = `${protocol}://${server}/version`
        const curl = hosts.start(CLIENT, ['curl', '-fsSk', '--noproxy', '*', ...forged, url])
        expect((await curl.ended).code, curl.stderr).toBe(0)
        return curl.stdout
      })
      expect(JSON.parse(headers)).toMatchObject({
        'x-forwarded-for': `${client}, ${addressOf(MACHINE)}`,
        'x-forwarded-proto': protocol,
      })
      expect(headers).not.toContain('forged')
    }
})
