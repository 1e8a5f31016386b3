import { KeyRing, nodePlatform } from '@conclave/core'
import { onTestFinished } from 'vitest'

const STATE_PORT = 17_010

/** Answers with format version 2 in the place of one of `ThreeHubs`, until the test ends. */
export async function startNewerPeer(host: string, secret: string): Promise<void> {
  const network = nodePlatform.keyedNetwork(new KeyRing([Buffer.from(secret)]))
  const listener = await network.listen({ host, port: STATE_PORT }, connection => {
    connection.start({ onData() {}, onClose() {} })
    connection.write(Buffer.from('{"format":2}'))
    connection.end()
  })
  onTestFinished(() => listener.close())
}
