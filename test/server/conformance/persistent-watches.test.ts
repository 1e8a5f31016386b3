import { NoWatcherError, type PersistentWatch } from '@conclave/client'
import { expect, test } from 'vitest'
import { describeEachEngine } from '../../support/engines.ts'

/** Returns the next events in the form `type path`. */
async function take(watch: PersistentWatch, count: number): Promise<string[]> {
  const events: string[] = []
  while (events.length < count) {
    const { value, done } = await watch.next()
    if (done === true) break
    events.push(`${value.type} ${value.path}`)
  }
  return events
}

describeEachEngine('persistent watches', fixture => {
  test('one znode - reports every creation, change, new child and deletion', async () => {
    const [zk, other] = [await fixture.connect(), await fixture.connect()]
    const watch = await zk.watch('/a')
    await other.create('/a')
    expect(await take(watch, 1)).toEqual(['nodeCreated /a'])
    await other.setData('/a', '1')
    expect(await take(watch, 1)).toEqual(['nodeDataChanged /a'])
    await other.create('/a/b')
    expect(await take(watch, 1)).toEqual(['nodeChildrenChanged /a'])
    await other.create('/a/b/c')
    await other.setData('/a/b', 'x')
    await other.deleteRecursive('/a')
    expect(await take(watch, 2)).toEqual(['nodeChildrenChanged /a', 'nodeDeleted /a'])
    await other.create('/a')
    expect(await take(watch, 1)).toEqual(['nodeCreated /a'])
    await watch.return()
  })

  test('recursive - reports changes of all descendants, but no events for lists of children', async () => {
    const [zk, other] = [await fixture.connect(), await fixture.connect()]
    await zk.create('/a')
    await zk.create('/ab')
    const watch = await zk.watch('/a', { recursive: true })
    await other.create('/ab/outside')
    await other.create('/a/b')
    await other.create('/a/b/c', 'x')
    await other.setData('/a/b/c', 'y')
    await other.delete('/a/b/c')
    await other.setData('/a', 'z')
    expect(await take(watch, 5)).toEqual([
      'nodeCreated /a/b',
      'nodeCreated /a/b/c',
      'nodeDataChanged /a/b/c',
      'nodeDeleted /a/b/c',
      'nodeDataChanged /a',
    ])
    await watch.return()
  })

  test('recursive - reports each change of a transaction', async () => {
    const [zk, other] = [await fixture.connect(), await fixture.connect()]
    const watch = await zk.watch('/', { recursive: true })
    await other.multi([
      { op: 'create', path: '/a' },
      { op: 'create', path: '/a/b', mode: 'ephemeral' },
      { op: 'setData', path: '/a', data: 'x' },
    ])
    expect(await take(watch, 3)).toEqual(['nodeCreated /a', 'nodeCreated /a/b', 'nodeDataChanged /a'])
    await other.close()
    expect(await take(watch, 1)).toEqual(['nodeDeleted /a/b'])
    await watch.return()
  })

  test('the client sets its watches again after a restart of the server', async () => {
    const zk = await fixture.connect()
    await zk.create('/a')
    const watch = await zk.watch('/a', { recursive: true })
    await fixture.server.kill()
    await fixture.server.restart()
    await zk.sync()
    const other = await fixture.connect()
    await other.create('/a/b')
    expect(await take(watch, 1)).toEqual(['nodeCreated /a/b'])
    await watch.return()
  })

  test('recursive with known znodes - the server reports their changes after a reconnect, and the watch stays', async () => {
    const [zk, other] = [await fixture.connect(), await fixture.connect()]
    const known = ['/r', '/r/changed', '/r/deleted', '/r/parent', '/r/same']
    for (const path of known) await zk.create(path)
    const watch = await zk.watch('/r', { recursive: true, known: () => known })
    await zk.sync()
    await other.setData('/r/changed', 'x')
    await other.delete('/r/deleted')
    await other.create('/r/parent/new')
    await take(watch, 3)
    // The client has seen no reply since the changes, so it asks for them again.
    zk.reconnect()
    const found = new Set<string>()
    while (found.size < 4) for (const event of await take(watch, 1)) found.add(event)
    expect([...found].toSorted()).toEqual([
      'nodeChildrenChanged /r',
      'nodeChildrenChanged /r/parent',
      'nodeDataChanged /r/changed',
      'nodeDeleted /r/deleted',
    ])
    await zk.sync()
    for (const data of ['1', '2']) {
      await other.setData('/r/same', data)
      await other.create(`/r/same/${data}`)
      while (!(await take(watch, 1)).includes('nodeDataChanged /r/same')) continue
      expect(await take(watch, 1)).toEqual([`nodeCreated /r/same/${data}`])
    }
    await watch.return()
  })

  test('a one-shot watch on the same path also fires, once', async () => {
    const [zk, other] = [await fixture.connect(), await fixture.connect()]
    await zk.create('/a')
    const events: string[] = []
    // Send both requests at once, the second before the reply to the first.
    const [watch] = await Promise.all([
      zk.watch('/a'),
      zk.getData('/a', { watch: ({ type }) => events.push(type) }),
    ])
    for (const data of ['1', '2']) {
      await other.setData('/a', data)
      expect(await take(watch, 1)).toEqual(['nodeDataChanged /a'])
    }
    expect(events).toEqual(['nodeDataChanged'])
    await watch.return()
  })

  test('a one-shot watch on children fires beside a recursive watch, in any order of registration', async () => {
    const [zk, other] = [await fixture.connect(), await fixture.connect()]
    await zk.create('/a')
    const events: string[] = []
    const onChildren = (): Promise<unknown> =>
      zk.getChildren('/a', { watch: ({ type, path }) => events.push(`${type} ${path}`) })
    await onChildren()
    const watch = await zk.watch('/a', { recursive: true })
    await other.create('/a/b')
    await other.create('/a/b/deeper')
    expect(await take(watch, 2)).toEqual(['nodeCreated /a/b', 'nodeCreated /a/b/deeper'])
    expect(events).toEqual(['nodeChildrenChanged /a'])
    await onChildren()
    await other.delete('/a/b/deeper')
    await other.delete('/a/b')
    await other.create('/a/c')
    expect(await take(watch, 3)).toEqual(['nodeDeleted /a/b/deeper', 'nodeDeleted /a/b', 'nodeCreated /a/c'])
    expect(events).toEqual(['nodeChildrenChanged /a', 'nodeChildrenChanged /a'])
    await watch.return()
  })

  test('a one-shot watch on the same path survives the removal of the persistent watch, and can be removed', async () => {
    const [zk, other] = [await fixture.connect(), await fixture.connect()]
    await zk.create('/a')
    const watch = await zk.watch('/a')
    const events: string[] = []
    await zk.getData('/a', { watch: ({ type }) => events.push(`dropped ${type}`) })
    await zk.checkWatches('/a', 'data')
    await zk.removeWatches('/a', 'data')
    await expect(zk.removeWatches('/a', 'data')).rejects.toBeInstanceOf(NoWatcherError)
    await zk.getData('/a', { watch: ({ type }) => events.push(type) })
    await watch.return()
    await zk.sync()
    await other.setData('/a', '1')
    await zk.sync()
    expect(events).toEqual(['nodeDataChanged'])
  })
})
