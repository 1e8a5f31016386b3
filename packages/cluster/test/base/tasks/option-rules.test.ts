import { expect, test } from 'vitest'
import { connectCluster } from '../../../src/node/connect-cluster.ts'
import { childCall, jobCall } from '../../../src/run/steps/step-calls.ts'
import { SimulatedCoordination } from '../../support/simulated-coordination.ts'

const MISTAKES: readonly [options: object, message: string][] = [
  [{ timeout: 5 }, "CALL has no option 'timeout'; use 'timeoutMs'"],
  [{ attemps: 5 }, "CALL has no option 'attemps'; use 'attempts'"],
  [{ attempts: 2, colour: 'red' }, "CALL has no option 'colour'; it takes "],
  [{ constructor: 1 }, "CALL has no option 'constructor'"],
  [{ attempts: 0 }, 'attempts is 0; it must be a whole number from 1'],
  [{ attempts: [1n] }, 'attempts is an object that JSON cannot represent'],
  [{ encoding: 'xml' }, 'encoding is xml; it must be json or rich'],
]

test('options of tasks - each call names the same mistakes in the same words', async () => {
  await using coordination = await SimulatedCoordination.start()
  const { simulated } = coordination
  await using cluster = await connectCluster({
    connect: simulated.connectString,
    platform: simulated.process().platform,
  })
  const calls: Record<string, (options: object) => unknown> = {
    submit: options => cluster.submit('echo', [1], options),
    call: options => cluster.call('echo', 1, options),
    add: options => cluster.queue('q').add('echo', 1, options),
    schedule: options => cluster.schedule('s', '* * * * *', 'echo', 1, options),
    spawn: options => childCall('child', { task: 'echo', input: 1, parentQueue: 'q' }, options),
    map: options => jobCall('job', 'echo', [1], options),
  }
  for (const [name, call] of Object.entries(calls))
    for (const [options, message] of MISTAKES)
      await expect(async () => call(options), name).rejects.toThrow(message.replace('CALL', name))
  await expect(calls['submit']!({ jobID: 'j' })).rejects.toThrow("use 'jobId'")
  await expect(calls['schedule']!({ timezone: 'UTC' })).rejects.toThrow("use 'timeZone'")
})
