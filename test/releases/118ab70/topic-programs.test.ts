// 0.9.0 programs that could notice the lag of subscribers, or that `settle` waits for them.

import { outputOf, programsOf } from '../stage.ts'

const program = programsOf('0.9.0')

program('settles while a handler is blocked', { both: 'settled' }, stage =>
  outputOf(
    stage.script(`
      import { testCluster } from 'conclave/testing'
      const local = await testCluster()
      const topic = local.cluster.topic('news')
      await topic.subscribe(() => new Promise(() => {}), { onMissed() {} })
      await topic.publish(1)
      console.log(await local.settle({ timeoutMs: 10_000 }).then(() => 'settled', ({ code }) => code))
      process.exit()`),
  ),
)

program('asks a stuck subscriber whether it is live', { both: 'true' }, async stage => {
  await stage.server()
  return outputOf(
    stage.script(`
      const topic = (await conclave.connectCluster()).topic('news')
      const report = () => (console.log(subscription.isLive), process.exit())
      const subscription = await topic.subscribe(() => new Promise(() => setTimeout(report, 7_000)), { onMissed() {} })
      await topic.publish(1)`),
  )
})
