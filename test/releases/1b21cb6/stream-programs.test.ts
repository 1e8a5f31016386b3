// 0.7.0 programs whose requests 0.8.0 cut short. ../eecf225/mended-programs.test.ts has the streams that must end early.

import { outputOf, programsOf, type Stage } from '../stage.ts'

const [program, laterProgram] = [programsOf('0.7.0'), programsOf('0.8.0')]

const REGISTER = "await cluster.service('web').register(server, { noticeMs: 0 })"
const ADD_LATE = "await setTimeout(4_000); await other.queue('q').add('t')"

/** A request waits for an event while its process shuts down. Resolves to the response. */
async function answerOf(
  stage: Stage,
  { setUp = REGISTER, meanwhile = ADD_LATE, drainTimeoutMs = 60_000, first = '' },
): Promise<string> {
  await stage.server()
  const script = stage.script(`
    import { once } from 'node:events'
    import { createServer } from 'node:http'
    import { setTimeout } from 'node:timers/promises'
    const other = await conclave.connectCluster()
    await other.queue('q').work(() => {})
    const cluster = await conclave.connectCluster({ drainTimeoutMs: ${drainTimeoutMs}, closeOnSignal: () => answered })
    const server = createServer(async (_, response) => {
      ${first}
      for await (const { type } of cluster.queue('q').events()) return response.end(type)
      response.end('no event')
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const { address, port } = server.address()
    ${setUp}
    const answered = fetch('http://127.0.0.1:' + port).then(async response => console.log(await response.text()))
    await once(server, 'request')
    await cluster.queue('q').stats()
    process.kill(process.pid, 'SIGTERM')
    ${meanwhile}`)
  return outputOf(script)
}

for (const [owner, setUp] of Object.entries({
  'a service': REGISTER,
  'a registry':
    "await new conclave.ServiceRegistry(cluster.zk, '/services').register({ serviceName: 'web', address, port }, { server })",
  'an unregistered server': '',
}))
  program(`follows events in a request of ${owner} during a shutdown`, { both: 'added' }, stage =>
    answerOf(stage, { setUp }),
  )

program('follows events after writeHead during a shutdown', { both: 'added' }, stage =>
  answerOf(stage, { first: 'response.writeHead(200)' }),
)

laterProgram('answers a request whose event never comes', { both: 'no event' }, stage =>
  answerOf(stage, {
    setUp: "await cluster.service('web').register(server)",
    meanwhile: '',
    drainTimeoutMs: 4_000,
  }),
)

laterProgram("ends its leader's loop beside an open request", { old: 'no event', today: 'added' }, stage =>
  answerOf(stage, {
    setUp: `${REGISTER}
      await new Promise(resolve => cluster.service('web').lead(async () => {
        resolve()
        for await (const _ of cluster.queue('q').events());
        await other.queue('q').add('t')
      }))`,
    meanwhile: '',
  }),
)
