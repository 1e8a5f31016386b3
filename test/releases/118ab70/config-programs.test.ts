// 0.9.0 programs that could notice how a write of configuration ends after a lost reply.

import { outputOf, programsOf } from '../stage.ts'

const program = programsOf('0.9.0')

const addOneBeside = (others: number) => async stage => {
  await stage.server()
  return outputOf(
    stage.script(`
      import { Config } from 'conclave/recipes'
      const { zk } = await conclave.connectCluster()
      const config = new Config(zk, 'sum')
      const addOne = () => config.update(sum => (sum ?? 0) + 1)
      const { multi } = zk
      zk.multi = async (...args) => {
        zk.multi = multi
        await zk.multi(...args)
        for (let i = 0; i < ${others}; i++) await addOne()
        throw new conclave.ConnectionLossError({ outcome: 'unknown' })
      }
      const { outcome = 'ok' } = await addOne().catch(error => error)
      console.log(outcome + ' ' + (await config.get()).value)
      process.exit()`),
  )
}

program('loses the reply to an update, beside 99 others', { both: 'ok 100' }, addOneBeside(99))

program(
  'loses the reply to an update, beside 100 others',
  { old: 'ok 102', today: 'unknown 101' },
  addOneBeside(100),
)
