// 0.9.0 programs that could notice what a shutdown does with hooks and WebSockets.

import { outputOf, programsOf, type Stage } from '../stage.ts'

const program = programsOf('0.9.0')

/** `close` prints the state in which `cluster.close()` leaves the connection. `hook` stands for the function of `closeOnSignal`. */
async function shutDown(stage: Stage, code: string): Promise<string> {
  await stage.server()
  return outputOf(
    stage.script(`
      import { once } from 'node:events'
      import { createServer } from 'node:http'
      import { connect } from 'node:net'
      import { setTimeout as sleep } from 'node:timers/promises'
      let hook
      const cluster = await conclave.connectCluster({ closeOnSignal: (...given) => hook(...given) })
      // The second connection keeps the process alive until the program has printed its line.
      let finish
      const finished = new Promise(resolve => (finish = resolve))
      await conclave.connectCluster({ closeOnSignal: () => finished })
      const close = () => cluster.close().then(() => finish(console.log(cluster.zk.state)))
      const stop = () => process.kill(process.pid, 'SIGTERM')
      const server = createServer().listen(0, '127.0.0.1')
      await once(server, 'listening')
      ${code}`),
  )
}

program('calls close in a hook that does not await it', { both: 'closed' }, stage =>
  shutDown(stage, 'hook = () => void close(); stop()'),
)

program('calls close in a callback after the hook has returned', { both: 'closed' }, stage =>
  shutDown(stage, 'hook = () => void server.close(close); stop()'),
)

program('calls close in its main code while a hook runs', { both: 'closed' }, stage =>
  shutDown(
    stage,
    `hook = () => (server.close(), sleep(200))
    stop()
    await once(server, 'close')
    await close()`,
  ),
)

program('uses a WebSocket in a slow hook, which gets no argument', { both: '0 bye' }, stage =>
  shutDown(
    stage,
    `const client = connect(server.address().port, '127.0.0.1')
    client.write('GET / HTTP/1.1\\r\\nHost: a\\r\\nConnection: Upgrade\\r\\nUpgrade: websocket\\r\\n\\r\\n')
    const [, socket] = await once(server, 'upgrade')
    hook = async (...given) => {
      server.close()
      await sleep(1_200)
      socket.write('bye')
      console.log(given.length, String(await once(client, 'data')))
      finish()
    }
    stop()`,
  ),
)
