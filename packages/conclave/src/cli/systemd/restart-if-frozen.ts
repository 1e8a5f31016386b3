import { formatEndpoint, roleInShippedUnit, startFreezeWatcher, type Endpoint } from '@conclave/core'

/**
 * A restart of a hub also stops its ZooKeeper, which a frozen hub leaves running. If only one other hub is ready, the quorum may
 * rest on that server. If none is ready twice in a row, nothing is left to interrupt. This is a script instead of a file, because an
 * upgrade may have removed our files.
 */
const FIND_OBSTACLE = `
const hubs = process.argv.slice(1)
const isReady = hub => new Promise(resolve => {
  const options = { agent: false, signal: AbortSignal.timeout(3000) }
  require('node:http').get('http://' + hub + '/readyz', options, response => resolve(response.resume().statusCode === 200))
    .on('error', () => resolve(false))
})
async function check(isFirst) {
  const answers = await Promise.all(hubs.map(isReady))
  const weak = hubs.filter((_, index) => !answers[index])
  if (weak.length === 1) console.log('the quorum may need its ZooKeeper, because the hub ' + weak[0] + ' is not ready')
  if (weak.length === 2 && isFirst) setTimeout(check, 5000, false)
}
check(true)`

/** Lets a shipped unit restart this process after a freeze. Does nothing elsewhere, because nobody would start it again. */
export function restartIfFrozen(what: string, otherHubs: readonly Endpoint[] = []): Disposable | undefined {
  if (roleInShippedUnit() !== 'main') return undefined
  return startFreezeWatcher({ what, obstacleCommand: otherHubs.length === 0 ? [] : quorumCheckOf(otherHubs) })
}

export function quorumCheckOf(otherHubs: readonly Endpoint[]): readonly string[] {
  return [process.execPath, '--input-type=commonjs', '-e', FIND_OBSTACLE, ...otherHubs.map(formatEndpoint)]
}
