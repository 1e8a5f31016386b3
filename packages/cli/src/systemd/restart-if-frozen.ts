import { formatEndpoint, roleInShippedUnit, startFreezeWatcher, type Endpoint } from '@conclave/core'

/**
 * A restart of a hub also stops its ZooKeeper, which a frozen hub leaves running. The check allows that if the server is outside the
 * quorum twice in a row, if it leads two synced followers, or if both other hubs are ready. This is a script instead of a file, because
 * an upgrade may have removed our files.
 */
const FIND_OBSTACLE = `
const [host, port, ...hubs] = process.argv.slice(1)
const isReady = hub => new Promise(resolve => {
  const options = { agent: false, signal: AbortSignal.timeout(3000) }
  require('node:http').get('http://' + hub + '/readyz', options, response => resolve(response.resume().statusCode === 200))
    .on('error', () => resolve(false))
})
const readFigures = () => new Promise(resolve => {
  let text = ''
  require('node:net').connect({ host, port, signal: AbortSignal.timeout(3000) })
    .on('data', bytes => (text += bytes)).on('error', () => {}).on('close', () => resolve(text)).write('mntr')
})
async function check(isFirst) {
  const [figures, ...answers] = await Promise.all([readFigures(), ...hubs.map(isReady)])
  const weak = hubs.find((_, index) => !answers[index])
  if (weak === undefined || /^zk_synced_followers.2$/m.test(figures)) return
  if (/^zk_server_state.(leader|follower)$/m.test(figures))
    console.log('the quorum may need its ZooKeeper, because the hub ' + weak + ' is not ready, or cannot be reached')
  else if (isFirst) setTimeout(check, 5000, false)
}
check(true)`

/** Where one of three hubs reaches its own ZooKeeper, and the other hubs. */
export interface QuorumEndpoints {
  readonly server: Endpoint
  readonly otherHubs: readonly Endpoint[]
}

/** Lets a shipped unit restart this process after a freeze. Does nothing elsewhere, because nobody would start it again. */
export function restartIfFrozen(what: string, quorum?: QuorumEndpoints): Disposable | undefined {
  if (roleInShippedUnit() !== 'main') return undefined
  return startFreezeWatcher({ what, obstacleCommand: quorum && quorumCheckOf(quorum) })
}

export function quorumCheckOf({ server, otherHubs }: QuorumEndpoints): readonly string[] {
  const args = [server.host, String(server.port), ...otherHubs.map(formatEndpoint)]
  return [process.execPath, '--input-type=commonjs', '-e', FIND_OBSTACLE, ...args]
}
