// @module-tag systemd
// @module-tag root

import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { readText } from '../architecture/repository.ts'
import { fileOf, WEB, WORKER } from '../conclave/ecosystem/support.ts'
import { Project } from '../install/project.ts'
import { blockOf } from './support/guides.ts'
import { SystemdMachine } from './support/systemd-machine.ts'

const ASK = `node -e "fetch('http://127.0.0.1:3000').then(response => response.text()).then(console.log)"`
const appsOf = (VERSION: string) =>
  fileOf(
    { script: 'web.js', instances: 2, env: { PORT: 3000 }, env_production: { VERSION } },
    { script: 'worker.js' },
  )

test('systemd - the units run an ecosystem file without and with a hub, and across a reboot', async () => {
  await using project = new Project()
  await using machine = new SystemdMachine(project.beside('machine'))
  await project.install(
    '--global',
    '--prefix',
    machine.pathOf('/usr/local'),
    await project.pack('--no-parts'),
  )
  machine.write({
    '/etc/systemd/system/conclave-program@.service': readText('deploy/programs/conclave-program@.service'),
    '/etc/systemd/system/conclave-hub.service': readText('deploy/hub/conclave-hub.service'),
    '/etc/conclave-shop.env': blockOf('pm2', 'UP_ARGUMENTS'),
    '/srv/shop/ecosystem.config.js': appsOf('one'),
    '/srv/shop/web.js': WEB,
    '/srv/shop/worker.js': WORKER,
  })
  const until = (script: string, expected: RegExp, user?: string) =>
    eventually(async () => expect(await machine.run(script, user)).toMatch(expected), { everyMs: 1_000 })
  await machine.boot()
  await machine.run(blockOf('pm2', 'systemctl enable'))
  await until('conclave status', /web {2}2 of 2 ready[^]*worker {2}1 of 1 ready/, 'app')
  expect(await machine.run('conclave logs web', 'app')).toContain('web.1 | listening')
  machine.write({ '/srv/shop/ecosystem.config.js': appsOf('two') })
  await machine.run('conclave restart --name web --trial 0; conclave stop worker', 'app')
  expect(await machine.run(ASK)).toBe('two\n')

  await machine.run('useradd --create-home other')
  for (const script of [
    'cat /home/app/.local/share/conclave/.agents/*',
    'XDG_DATA_HOME=/home/app/.local/share conclave logs web',
  ])
    expect(await machine.try(script, 'other')).toMatchObject({ code: 1, stdout: '' })

  await machine.halt()
  await machine.boot()
  await until('conclave status', /web {2}2 of 2 ready[^]*worker {2}stopped/, 'app')
  expect((await machine.try('conclave down --name shop', 'app')).stderr).toContain(
    'systemd may start this agent again',
  )
  expect(await machine.run('journalctl -t conclave-shop')).toContain('web.0 | interrupted')

  await machine.run(`useradd --system conclave
    conclave hub init --address 127.0.0.1:7000 > /root/hub
    grep ^CONCLAVE_HUB_ /root/hub > /etc/conclave-hub.env
    grep ^CONCLAVE_CONNECT /root/hub >> /etc/conclave-shop.env
    systemctl enable --now conclave-hub
    systemctl restart conclave-program@shop`)
  const asOperator = '. /root/hub; export CONCLAVE_CONNECT="$CONCLAVE_OPERATOR"; '
  await until(`${asOperator} conclave status`, /web {2}2 of 2 ready[^]*worker {2}1 of 1 ready/)
  expect(await machine.run(`${asOperator} conclave restart --name web --trial 0; ${ASK}`)).toBe('two\n')
  expect(await machine.run('journalctl -t conclave-hub')).toContain('The hub serves')
  await machine.run('systemctl stop conclave-program@shop')
  expect(await machine.run('systemctl show --property Result conclave-program@shop')).toBe('Result=success\n')
})
