// Forwards port 7000 to the hub. Like a NAT, it forgets an idle connection without telling either side.

import { connect, createServer } from 'node:net'

const IDLE_MS = 10_000
const say = line => void process.stdout.write(`${line}\n`)

createServer({ noDelay: true }, client => {
  const { remoteAddress } = client
  const hub = connect({ host: 'hub', port: 7000, noDelay: true })
  for (const [from, to] of [
    [client, hub],
    [hub, client],
  ])
    from.on('error', () => to.destroy()).pipe(to)
  client.setTimeout(IDLE_MS, () => {
    client.unpipe()
    hub.unpipe()
    say(`dropped ${remoteAddress}`)
  })
}).listen(7000, '0.0.0.0', () => say('ready'))
