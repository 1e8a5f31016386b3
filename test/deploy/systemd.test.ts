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
  await project.install('--global', '--prefix', machine.pathOf('/usr/local'), await project.pack())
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
  for (const user of ['app', 'root'])
    expect(await machine.run('conclave logs web', user)).toContain('web.1 | listening')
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

test('systemd - --systemd installs programs and a hub, and explains what it cannot start', async () => {
  await using project = new Project()
  await using machine = new SystemdMachine(project.beside('machine'))
  const tarball = await project.pack()
  await project.install('--global', '--prefix', machine.pathOf('/usr/local'), tarball)
  machine.write({
    '/srv/shop/ecosystem.config.js': appsOf('one'),
    '/srv/shop/web.js': WEB,
    '/srv/shop/worker.js': WORKER,
    '/srv/50% off/echo.js': `require('http').createServer((_, response) => response.end(JSON.stringify(
      [...process.argv.slice(2), process.cwd(), process.env.CONCLAVE_CONNECT, process.env.OWN, process.env.CONCLAVE_SESSION_TIMEOUT],
    ))).listen(process.env.PORT)`,
    '/etc/conclave-echo.env': 'OWN=kept',
  })
  await machine.boot()
  await machine.run(blockOf('pm2', '--name shop --systemd'))
  expect(await machine.run(ASK)).toBe('one\n')
  expect(await machine.run('conclave status', 'app')).toMatch(/web {2}2 of 2 ready[^]*worker {2}1 of 1 ready/)

  const words = [
    'two words',
    `"it's"`,
    '$PORT',
    '${HOME}',
    '%i',
    'back\\slash',
    ';',
    '',
    'zwölf\nlines',
    '--systemd',
    '-c',
  ]
  const up =
    "cd '/srv/50% off'; CONCLAVE_SESSION_TIMEOUT=20s conclave up --name echo -n 1 --listen 3001 --systemd"
  const echo = async () => JSON.parse(await machine.run(ASK.replace('3000', '3001')))
  const quoted = words.map(word => `'${word.replaceAll("'", String.raw`'\''`)}'`).join(' ')
  await machine.run(`${up} -- node echo.js ${quoted}`)
  expect(await echo()).toEqual([
    ...words,
    '/srv/50% off',
    'embedded:/var/lib/conclave-echo',
    'kept',
    '20000ms',
  ])

  for (const command of ['status', 'down echo'])
    expect((await machine.try(`conclave ${command}`)).stderr).toMatch(
      /conclave-program@echo.* as the user app/,
    )

  // A failed change leaves both the command and the variables as they were.
  const before = await echo()
  expect(await machine.try(`${up.replace('20s', '30s')} -- node missing.js`)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/MODULE_NOT_FOUND[^]*with its previous settings/),
  })
  await eventually(async () => expect(await echo()).toEqual(before), { everyMs: 1_000 })
  expect(await machine.try('conclave up --systemd --name typo -n 1 -- node missing.js')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/MODULE_NOT_FOUND[^]*systemctl disable --now conclave-program@typo/),
  })
  await machine.run('systemctl disable --now conclave-program@typo; rm /etc/conclave-typo.env')

  const stopTimeout = 'systemctl show --value --property TimeoutStopUSec conclave-program@echo'
  expect(await machine.run(stopTimeout)).toBe('2min 30s\n')
  await machine.run('conclave stop echo', 'app')
  expect(await machine.run(`${up} --drain-timeout 36s -- node echo.js 2>&1`)).toContain('echo is stopped')
  expect(await machine.run(stopTimeout)).toBe('2min 34s\n')

  const init = 'conclave hub init --address 127.0.0.1:7100 --systemd'
  const refusals: readonly (readonly [script: string, reason: string, user?: string])[] = [
    ['conclave up --systemd -- node echo.js', 'needs --name'],
    ['conclave up --systemd --name hub -- node echo.js', 'another --name'],
    ['conclave up --systemd --name tasks --store s3://key:secret@bucket', 'must not contain credentials'],
    [`${up} --detach -- node echo.js`, 'cannot be used with'],
    [`${up} -- node echo.js`, 'needs root', 'app'],
    [`${init} --backups /mnt`, 'set CONCLAVE_HUB_BACKUPS in /etc/conclave-hub.env'],
    ['conclave hub init --peers a,b,c --systemd', 'this machine matches none of the peers'],
    ['conclave hub init --peers shop,b,c --systemd', 'three hubs need Java'],
  ]
  for (const [script, reason, user] of refusals)
    expect(await machine.try(script, user)).toEqual({
      code: 2,
      stdout: '',
      stderr: expect.stringContaining(reason),
    })

  await machine.run(`${init} --add-to /root/secrets.env`)
  expect(await machine.try(init)).toEqual({
    code: 2,
    stdout: '',
    stderr: expect.stringContaining('has a hub already'),
  })
  await machine.run(`. /root/secrets.env; ${up} -c "$CONCLAVE_CONNECT" -- node echo.js`)
  expect((await echo())[1]).toMatch(/^conclave:\/\/app:.*@127\.0\.0\.1:7100/)
  expect(await machine.run('systemctl cat conclave-program@echo')).not.toContain('conclave://')
  expect(await machine.run('stat -c %a /etc/conclave-*.env')).toBe('600\n600\n600\n')

  // An --env-file replaces the stored servers.
  machine.write({ '/srv/50% off/.env': 'CONCLAVE_CONNECT=embedded:/var/lib/conclave-echo/other' })
  await machine.run(`${up} --env-file .env -- node echo.js`)
  expect((await echo())[1]).toBe('embedded:/var/lib/conclave-echo/other')

  await machine.run('systemctl stop conclave-hub; rm -r /var/lib/conclave')
  machine.write({ '/etc/conclave-hub.env': 'CONCLAVE_HUB_PORT=7200' })
  expect((await machine.try(init)).stderr).toMatch(
    /port 7100, but .* sets CONCLAVE_HUB_PORT=7200[^]*is ready/,
  )
})

test('systemd - --systemd works beside the unit of 0.7.0, and for a user without a usable home', async () => {
  await using project = new Project()
  await using machine = new SystemdMachine(project.beside('machine'))
  await project.install('--global', '--prefix', machine.pathOf('/usr/local'), await project.pack())
  const unit = readText('deploy/programs/conclave-program@.service')
  machine.write({
    '/etc/systemd/system/conclave-program@.service': unit.replace(/^StateDirectory.*\n/gm, ''),
    '/srv/shop/ecosystem.config.js': appsOf('one'),
    '/srv/shop/web.js': WEB,
    '/srv/shop/worker.js': WORKER,
    '/etc/conclave-shop.env': 'VERSION=one',
  })
  await machine.boot()
  const users = ['useradd --system app', 'useradd -d /nonexistent app', 'useradd -d /srv app', 'groupadd app']
  for (const [index, addUser] of users.entries()) {
    await machine.run(addUser)
    const program = index % 2 === 0 ? '-n 1 --listen 3000 --rollback -- node web.js' : 'ecosystem.config.js'
    const said = await machine.run(`cd /srv/shop; conclave up --systemd --name shop ${program} 2>&1`)
    expect(said).not.toContain('EACCES')
    expect(await machine.run(ASK)).toBe('one\n')
    await machine.run(
      'systemctl stop conclave-program@shop; userdel app; rm -rf /home/app; test ! -e /nonexistent',
    )
  }
})

test('systemd - a unit boots the last good release while its link dangles', async () => {
  await using project = new Project()
  await using machine = new SystemdMachine(project.beside('machine'))
  await project.install('--global', '--prefix', machine.pathOf('/usr/local'), await project.pack())
  machine.write({
    '/srv/shop/releases/v1/web.js': WEB,
    '/srv/shop/releases/v2/web.js': 'process.exit(3)',
    '/srv/shop/releases/v3/web.js': 'process.exit(3)',
    '/srv/shop/shop.env': 'VERSION=one',
  })
  await machine.boot()
  const deploy = (
    folder: string,
    port: number,
  ) => `ln -sfn releases/${folder} /srv/shop/current; cd /srv/shop/current
    conclave up --systemd --name shop -n 1 --listen ${port} --env-file ../../shop.env -- node web.js`
  await machine.run(deploy('v1', 3001))
  // The unit works after a fallback, so it keeps the new port.
  const fallback = await machine.try(deploy('v3', 3000))
  expect(fallback).toMatchObject({ code: 1, stderr: expect.stringContaining('the last good release, v1') })
  expect(fallback.stderr).not.toContain('has not started')
  expect(await machine.run(ASK)).toBe('one\n')

  await machine.run('ln -sfn releases/v2 /srv/shop/current')
  const restart = 'conclave restart --name shop --connect embedded:/var/lib/conclave-shop'
  expect(await machine.try(restart, 'app')).toMatchObject({ code: 1 })
  await machine.run('rm -r /srv/shop/releases/v2')
  await machine.halt()
  await machine.boot()
  await eventually(async () => expect(await machine.run(ASK)).toBe('one\n'), { everyMs: 1_000 })
  await machine.run(
    'systemctl stop conclave-program@shop; rm -r /srv/shop/releases; systemctl start conclave-program@shop',
  )
  await eventually(
    async () =>
      expect(await machine.run('journalctl -t conclave-shop')).toContain(
        "the unit's working folder /srv/shop/current does not exist",
      ),
    { everyMs: 1_000 },
  )
})
