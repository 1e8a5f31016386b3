import { deferred, nodePlatform } from '@conclave/core'
import { expect, test } from 'vitest'
import { Cable } from '../../src/local-cluster/cable.ts'

test('cable - nothing passes while it is cut, and everything arrives after that', async () => {
  const cable = new Cable()
  const { network } = cable.through(nodePlatform)
  const here = deferred<string>()
  const there = deferred<string>()
  let heard = ''
  const listener = await nodePlatform.network.listen({ host: '127.0.0.1', port: 0 }, connection => {
    connection.start({
      onData: bytes => there.resolve((heard += bytes.toString())),
      onClose: () => {},
    })
    connection.write(Buffer.from('from there'))
  })
  cable.cut()
  const connection = network.connect(listener.endpoint)
  const connected = deferred()
  let received = ''
  connection.start({
    onConnect: connected.resolve,
    onData: bytes => here.resolve((received += bytes.toString())),
    onClose: () => {},
  })
  expect(connection.write(Buffer.from('from here'))).toBe(false)
  await connected.promise
  // Beside the cable, the other side has already answered.
  const beside = nodePlatform.network.connect(listener.endpoint)
  await new Promise(resolve => beside.start({ onData: resolve, onClose: () => {} }))
  expect([heard, received]).toEqual(['', ''])
  cable.mend()
  expect(await Promise.all([there.promise, here.promise])).toEqual(['from here', 'from there'])
  for (const each of [connection, beside]) each.destroy()
  await listener.close()
})
