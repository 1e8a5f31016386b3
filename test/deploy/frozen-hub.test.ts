// @module-tag root
// @module-tag debian-server
// @module-tag current-zookeeper

import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { blockOf } from './support/guides.ts'
import { Site } from './support/site.ts'

const SLOWLY = { everyMs: 2_000, timeoutMs: 240_000 }
const RESTARTS = 'systemctl show --value --property NRestarts conclave-hub'

test(
  'systemd - a frozen hub restarts only when the quorum can spare its server',
  { timeout: 900_000 },
  async () => {
    await using site = new Site()
    await site.boot()
    const [one, two, three] = site.machines
    await Promise.all(site.machines.map(machine => machine.run('npm install -g ~/conclave-*.tgz')))
    const made = await one.run(blockOf('high-availability', 'host-3 --systemd'))
    for (const machine of [two, three]) {
      machine.write({ '/root/token': made })
      await machine.run(`${blockOf('high-availability', 'hub join').trim()} <~/token`)
    }
    const connect = `--connect '${/^CONCLAVE_OPERATOR='?([^'\n]*)/m.exec(made)![1]}'`
    const untilRedundant = () =>
      eventually(
        async () =>
          expect(await two.run(`conclave status --json ${connect}`)).toContain('"survivesLoss": true'),
        SLOWLY,
      )
    await untilRedundant()

    await site.switchOff(2)
    const java = await one.run('pgrep -x java')
    await one.run('systemctl kill --kill-who=main --signal=STOP conclave-hub')
    await eventually(
      async () =>
        expect(await one.run('journalctl -u conclave-hub')).toContain('the hub host-3:7000 is not ready'),
      SLOWLY,
    )
    await two.run(`conclave zk create /written ${connect}`)
    expect([await one.run(RESTARTS), await one.run('pgrep -x java')]).toEqual(['0\n', java])

    await site.switchOn(2)
    await untilRedundant()
    expect([await one.run(RESTARTS), await two.run(RESTARTS)]).toEqual(['1\n', '0\n'])
    await one.run(`conclave zk stat /written ${connect}`)
  },
)
