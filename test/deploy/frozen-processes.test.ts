// @module-tag systemd
// @module-tag root
// @module-tag previous-release

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { builtRelease, PREVIOUS_RELEASE } from '../../scripts/releases.mjs'
import { root } from '../architecture/repository.ts'
import { Project } from '../install/project.ts'
import { SystemdMachine } from './support/systemd-machine.ts'

const PATIENCE = { timeoutMs: 120_000, everyMs: 1_000 }
const UNITS = ['hub/conclave-hub.service', 'programs/conclave-program@.service']
const WEB = `require('http').createServer((_, response) => response.end('up')).listen(process.env.PORT)`
const INSTALL = `conclave hub init --address 127.0.0.1:7000 --systemd > /root/hub
  . /root/hub; cd /srv/web
  conclave up --systemd --name shop -n 1 --listen 3000 --connect "$CONCLAVE_CONNECT" -- node web.js`

/** Boots a machine with a hub and the program `shop`. The units come from the checkout `unitsFrom`. */
async function machineWith(project: Project, name: string, tarball: string, unitsFrom: string) {
  const machine = new SystemdMachine(project.beside(name))
  await project.install('--global', '--prefix', machine.pathOf('/usr/local'), tarball)
  for (const unit of UNITS)
    machine.write({
      [`/etc/systemd/system/${unit.split('/')[1]}`]: readFileSync(join(unitsFrom, 'deploy', unit), 'utf8'),
    })
  machine.write({ '/srv/web/web.js': WEB })
  await machine.boot()
  await machine.run(INSTALL)
  return machine
}

const restartsOf = async (machine: SystemdMachine, ...units: string[]): Promise<number[]> =>
  (await machine.run(`systemctl show --value --property NRestarts ${units.join(' ')}`))
    .match(/\d+/g)!
    .map(Number)

test("systemd - frozen processes restart under the previous release's units, and that release runs under these units", async () => {
  await using project = new Project()
  const previous = await builtRelease(PREVIOUS_RELEASE)
  const pack = [
    process.execPath,
    join(previous, 'scripts/pack.mjs'),
    '--no-parts',
    project.beside('previous'),
  ]
  await using old = await machineWith(project, 'old', (await project.run(pack))[0]!, root)
  await using machine = await machineWith(project, 'new', await project.pack(), previous)
  await machine.run('cd /srv/web; conclave up --systemd --name alone -n 1 --listen 3001 -- node web.js')
  const serverPid = async (): Promise<string> =>
    (await machine.run("grep -ls 'program/bin[.]cjs' /proc/[0-9]*/cmdline")).split('/')[2]!
  const units = ['conclave-hub', 'conclave-program@shop']
  const operator = (await machine.run('. /root/hub; echo "$CONCLAVE_OPERATOR"')).trim()
  const frozenServer = await serverPid()

  await machine.run(
    `kill -STOP ${frozenServer}; systemctl kill --kill-who=main --signal=STOP ${units.join(' ')}`,
  )
  await eventually(async () => {
    expect(await restartsOf(machine, ...units, 'conclave-program@alone')).toEqual([1, 1, 0])
    expect(await serverPid()).not.toBe(frozenServer)
    for (const url of [operator, 'embedded:/var/lib/conclave-alone'])
      expect(await machine.run(`conclave status --connect '${url}'`, 'app')).toContain('1 of 1 ready')
    return true
  }, PATIENCE)
  expect(await machine.run('journalctl -u conclave-hub')).toContain('the hub is frozen')
  expect(await restartsOf(old, ...units)).toEqual([0, 0])

  await machine.run(`systemctl stop ${units.join(' ')}`)
  expect(await machine.run(`systemctl show --value --property Result ${units.join(' ')}`)).toMatch(
    /^success\s+success\s+$/,
  )
})
