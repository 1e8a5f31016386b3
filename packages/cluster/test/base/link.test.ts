import {
  CONCLAVE_VERSION,
  deferred,
  KeyRing,
  nodePlatform,
  type Connection,
  type Endpoint,
  type Listener,
} from '@conclave/core'
import { VirtualClock } from '@conclave/testing'
import { afterEach, describe, expect, it } from 'vitest'
import { LeaderLink, type LeaderLinkHandler } from '../../src/base/link/leader-link.ts'
import { Link, LinkError } from '../../src/base/link/link.ts'
import type { WorkerIntroduction } from '../../src/base/link/messages.ts'
import { probe } from '../../src/base/link/probe.ts'
import { WorkerLink, type WorkerLinkHandler } from '../../src/base/link/worker-link.ts'
import { connectionPair } from '../support/connection-pair.ts'

const { clock } = nodePlatform
const network = nodePlatform.keyedNetwork(new KeyRing([Buffer.from('the secret of the cluster')]))
const otherNetwork = nodePlatform.keyedNetwork(new KeyRing([Buffer.from('a guess')]))
const introduction: WorkerIntroduction = {
  incarnation: 'i1',
  credentials: { sessionId: '0x1', sessionPassword: '00' },
  labels: [],
  slots: 2,
  sentAt: [0, 0],
  tasks: ['tasks#count'],
  held: [{ jobId: 'j', items: [[3, 1]] }],
}

let listener: Listener | undefined
let openLink: { close(): void } | undefined

afterEach(async () => {
  openLink?.close()
  await listener?.close()
})

/** Accepts links as worker `w1`. */
async function listenAsWorker(
  handler: Partial<WorkerLinkHandler>,
  onAccepted: (link: WorkerLink) => void = () => {},
): Promise<Endpoint> {
  listener = await network.listen({ host: '127.0.0.1', port: 0 }, connection => {
    const link = new WorkerLink(
      {
        clock,
        connection,
        workerId: 'w1',
        incarnation: 'i1',
        session: () => introduction.credentials!,
        testify: () => 'none',
      },
      {
        onLeader: () => introduction,
        onObserver: () => () => {},
        onVisitor: () => ({ tasks: [], onMessage: () => {}, onClose: () => {} }),
        onOpen: () => {},
        onMessage: () => {},
        onClose: () => {},
        ...handler,
      },
    )
    onAccepted(link)
  })
  return listener.endpoint
}

/** Connects as leader `n1`. */
function linkTo(
  endpoint: Endpoint,
  handler: Partial<LeaderLinkHandler>,
  options: { readonly workerId?: string; readonly network?: typeof network } = {},
): LeaderLink {
  const link = new LeaderLink(
    { clock, network, endpoint, leaderId: 'n1', workerId: 'w1', fencingToken: 7n, ...options },
    { onOpen: () => {}, onMessage: () => {}, onClose: () => {}, ...handler },
  )
  openLink = link
  return link
}

describe('link', () => {
  it('leader and worker of one cluster - exchange their ids', async () => {
    const leader = deferred<unknown>()
    const opened = deferred<WorkerIntroduction>()
    const endpoint = await listenAsWorker({
      onLeader: shown => {
        leader.resolve(shown)
        return introduction
      },
    })
    linkTo(endpoint, { onOpen: opened.resolve })
    expect(await leader.promise).toEqual({ leaderId: 'n1', fencingToken: 7n })
    expect(await opened.promise).toMatchObject(introduction)
  })

  it('messages - carry their lines unparsed, in both directions', async () => {
    const atWorker = deferred<unknown>()
    const atLeader = deferred<unknown>()
    const opened = deferred<void>()
    let worker: WorkerLink | undefined
    const endpoint = await listenAsWorker(
      {
        // Right behind the welcome: both can arrive in one chunk.
        onOpen: () =>
          worker!.send({ type: 'results', jobId: 'j', items: [[1, 1, 'succeeded', 0.5]] }, ['"x"']),
        onMessage: (message, lines) => atWorker.resolve([message, lines]),
      },
      link => (worker = link),
    )
    const link = linkTo(endpoint, {
      onOpen: () => opened.resolve(),
      onMessage: (message, lines) => atLeader.resolve([message, lines]),
    })
    await opened.promise
    link.send({ type: 'assign', jobId: 'j', task: 't', items: [[4, 1]] }, ['{"not": "parsed"}'])
    expect(await atWorker.promise).toEqual([
      { type: 'assign', jobId: 'j', task: 't', items: [[4, 1]] },
      ['{"not": "parsed"}'],
    ])
    expect(await atLeader.promise).toEqual([
      { type: 'results', jobId: 'j', items: [[1, 1, 'succeeded', 0.5]] },
      ['"x"'],
    ])
  })

  it('worker with many held tasks - can link', { tags: ['ci'] }, async () => {
    const items = Array.from({ length: 50_000 }, (_, index) => [index, 1] as const)
    const held = [{ jobId: 'j', items }]
    const opened = deferred<WorkerIntroduction>()
    const endpoint = await listenAsWorker({ onLeader: () => ({ ...introduction, held }) })
    linkTo(endpoint, { onOpen: opened.resolve, onClose: opened.reject })
    expect((await opened.promise).held).toEqual(held)
  })

  it('wrong secret - neither side gets a link, and the error names the reason', async () => {
    const closed = deferred<Error | undefined>()
    const endpoint = await listenAsWorker({
      onLeader: () => {
        throw new Error('it was let in')
      },
    })
    linkTo(endpoint, { onClose: closed.resolve }, { network: otherNetwork })
    expect(await closed.promise).toMatchObject({
      name: 'LinkError',
      message: `the process at 127.0.0.1:${endpoint.port} does not know the cluster's secret`,
    })
  })

  it('deposed leader - learns why the worker refuses it', async () => {
    const closed = deferred<Error | undefined>()
    const endpoint = await listenAsWorker({
      onLeader: () => {
        throw new LinkError('a leader with a higher token has been here')
      },
    })
    linkTo(endpoint, { onClose: closed.resolve })
    expect((await closed.promise)?.message).toContain('a leader with a higher token has been here')
  })

  it("another node at a worker's address - refuses the link, and keeps its own leader", async () => {
    const closed = deferred<Error | undefined>()
    const endpoint = await listenAsWorker({
      onLeader: () => {
        throw new Error('it took the leader for its own')
      },
    })
    linkTo(endpoint, { onClose: closed.resolve }, { workerId: 'w2' })
    expect((await closed.promise)?.message).toBe('node w2 refused the link: it is node w1')
  })

  it.each([
    ['a huge frame', Buffer.from([0x7f, 0xff, 0xff, 0xff])],
    ['a negative length', Buffer.from([0xff, 0xff, 0xff, 0xff])],
    ['no JSON', Buffer.from('\u0000\u0000\u0000\u0003abc')],
    ['JSON that is no message', Buffer.from('\u0000\u0000\u0000\u0004null')],
    ['HTTP', Buffer.from('GET / HTTP/1.1\r\n\r\n')],
  ])('%s - ends the link', async (_what, bytes) => {
    const closed = deferred<Error | undefined>()
    const endpoint = await listenAsWorker({ onClose: closed.resolve })
    const connection: Connection = network.connect(endpoint)
    const ended = deferred<void>()
    connection.start({
      onConnect: () => connection.write(bytes),
      onData: () => {},
      onClose: () => ended.resolve(),
    })
    expect(await closed.promise).toBeInstanceOf(Error)
    await ended.promise
  })

  it('probe - tells which node listens, or that nobody does', async () => {
    const endpoint = await listenAsWorker({})
    expect(await probe({ clock, network }, endpoint)).toEqual({
      type: 'node',
      nodeId: 'w1',
      incarnation: 'i1',
    })
    expect(await probe({ clock, network: otherNetwork }, endpoint)).toMatchObject({ type: 'unknown' })
    await listener!.close()
    expect(await probe({ clock, network }, endpoint)).toEqual({ type: 'refused' })
  })
})

describe('silence', () => {
  it('link - stays open while both sides answer, and closes after a network failure', async () => {
    const virtual = new VirtualClock()
    const reasons: (Error | undefined)[] = []
    const [left, right] = connectionPair()
    for (const connection of [left, right]) {
      new Link(connection, virtual, {
        onMessage: () => {},
        onClose: error => reasons.push(error),
      }).start()
    }
    await virtual.advance(3_600_000)
    expect(reasons).toEqual([])
    left.isCut = true
    await virtual.advance(20_000)
    const silent = new LinkError('the other side has gone silent')
    expect(reasons).toEqual([silent, silent])
  })
})

describe('format versions', () => {
  function frameOf(header) {
    const json = Buffer.from(JSON.stringify(header))
    const length = Buffer.alloc(4)
    length.writeInt32BE(json.length)
    return Buffer.concat([length, json])
  }

  it('leader of a newer version - the worker refuses it, and handles none of its messages', async () => {
    const handled = []
    const closed = deferred()
    const endpoint = await listenAsWorker({
      onLeader: leader => (handled.push(leader), introduction),
      onMessage: message => handled.push(message),
      onClose: closed.resolve,
    })
    const hello = { type: 'hello', leaderId: 'n1', workerId: 'w1', fencingToken: '7', format: 99 }
    const answer = deferred()
    const connection = network.connect(endpoint)
    connection.start({
      onConnect: () => connection.write(Buffer.concat([frameOf(hello), frameOf({ type: 'dismiss' })])),
      onData: bytes => answer.resolve(JSON.parse(String(bytes.subarray(4)))),
      onClose: () => {},
    })
    const reason = 'it knows link formats only up to 2; upgrade it'
    expect(await answer.promise).toEqual({ type: 'refused', reason, format: 2 })
    expect(await closed.promise).toMatchObject({ code: 'NEWER_FORMAT', format: 99 })
    expect(handled).toEqual([])
  })

  it('worker of a newer version - the leader refuses it, and a probe does not take it for dead', async () => {
    listener = await network.listen({ host: '127.0.0.1', port: 0 }, connection => {
      connection.start({ onData: () => {}, onClose: () => {} })
      connection.write(frameOf({ type: 'welcome', ...introduction, format: 99 }))
    })
    const end = deferred()
    linkTo(listener.endpoint, { onOpen: end.resolve, onClose: end.resolve })
    expect(await end.promise).toMatchObject({ code: 'NEWER_FORMAT', format: 99 })
    expect(await probe({ clock, network }, listener.endpoint)).toMatchObject({ type: 'unknown' })
  })

  it.for([
    [{ sentAt: undefined }, '0.6.0 or older'],
    [{ release: '0.9.0' }, '0.9.0'],
  ] as const)('worker that says %j - the leader refuses it as %s', async ([fields, release]) => {
    listener = await network.listen({ host: '127.0.0.1', port: 0 }, connection => {
      connection.start({ onData: () => {}, onClose: () => {} })
      connection.write(frameOf({ type: 'welcome', ...introduction, ...fields, format: 2 }))
    })
    const end = deferred()
    linkTo(listener.endpoint, { onOpen: end.resolve, onClose: end.resolve })
    expect((await end.promise).message).toMatch(`node w1 runs Conclave ${release}, which cannot run beside`)
  })

  it.for([
    [
      {},
      'refused',
      /^the leader n1 runs Conclave 0.4.0 or older, .* upgrade to 0.10.0 first, or stop all processes$/,
    ],
    [{ answersPings: true, release: '0.9.0' }, 'refused', /runs Conclave 0.9.0/],
    [{ answersPings: true }, 'welcome', undefined],
  ] as const)('leader that says %j - the worker answers %s', async ([fields, type, reason]) => {
    const hello = { type: 'hello', leaderId: 'n1', workerId: 'w1', fencingToken: '7', format: 2, ...fields }
    const answer = deferred()
    const connection = network.connect(await listenAsWorker({}))
    connection.start({
      onConnect: () => connection.write(frameOf(hello)),
      onData: bytes => answer.resolve(JSON.parse(String(bytes.subarray(4)))),
      onClose: () => {},
    })
    expect(await answer.promise).toMatchObject(
      reason
        ? { type, reason: expect.stringMatching(reason) }
        : { type, release: CONCLAVE_VERSION, runsQueues: true, reportsStarts: true },
    )
    connection.destroy()
  })

  it('worker without encryption - the reason says so', async () => {
    listener = await nodePlatform.network.listen({ host: '127.0.0.1', port: 0 }, connection => {
      connection.start({ onData: () => {}, onClose: () => {} })
      connection.write(frameOf({ type: 'challenge', nonce: 'bm9uY2U=', workerId: 'w1' }))
    })
    const end = deferred()
    linkTo(listener.endpoint, { onClose: end.resolve })
    expect((await end.promise).message).toContain('answers without TLS')
  })
})
