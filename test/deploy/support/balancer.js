// Forwards port 7000 to the three hubs in turn. It has no health checks, no timeouts and no second attempt.

import { connect, createServer } from 'node:net'

let turn = 0

createServer({ noDelay: true }, client => {
  const hub = connect({ host: `hub${1 + (turn++ % 3)}`, port: 7000, noDelay: true })
  for (const [from, to] of [
    [client, hub],
    [hub, client],
  ])
    from.on('error', () => to.destroy()).pipe(to)
}).listen(7000, '0.0.0.0', () => process.stdout.write('ready\n'))
