// 0.8.0 programs that call `fetchAll` before they pass `--check`.

import { printed, programsOf, type Stage } from '../stage.ts'

const program = programsOf('0.8.0')

/** A second replica runs `warmUp`, and answers no request before that has finished. Returns the result of `warmUp`. */
async function warmUpBesidePeer(stage: Stage, warmUp: string, options: string = '{}'): Promise<unknown> {
  await stage.server()
  stage.write(
    'app.js',
    `import { createServer } from 'node:http'
    import { connectCluster } from 'conclave'
    const replica = process.env.CONCLAVE_COPY
    const shop = (await connectCluster({ closeOnSignal: true })).service('shop', ${options})
    let onWarm
    const warm = new Promise(resolve => (onWarm = resolve))
    const server = createServer((request, response) => warm.then(() => response.end('cache of ' + replica)))
    await shop.register(server.listen(process.env.PORT, '127.0.0.1'), { noticeMs: 0, tags: ['zone-' + replica] })
    const texts = async init =>
      Promise.all((await shop.fetchAll('/cache', { timeoutMs: 5_000, ...init })).map(({ response }) => response?.text() ?? 'none'))
    if (replica === '1') console.log(JSON.stringify(await ${warmUp}), 'is the result')
    onWarm()`,
  )
  const up = stage.conclave('up -n 1 --check http://127.0.0.1:$PORT/ --check-interval 500ms -- node app.js')
  await printed(up, 'Ctrl-C ends it')
  await (await stage.connect()).scale(2)
  await printed(up, 'is the result')
  return JSON.parse(/(\[.*\]) is the result/.exec(up.stdout)![1]!)
}

program("copies its peers' cache while it starts", { both: ['cache of 0'] }, stage =>
  warmUpBesidePeer(stage, 'texts()'),
)

program('sends a write to its peers while it starts', { both: ['cache of 0'] }, stage =>
  warmUpBesidePeer(stage, "texts({ method: 'POST' })"),
)

program('finds no peer with its tag while it starts', { both: [] }, stage =>
  warmUpBesidePeer(stage, 'texts()', "{ tags: ['zone-1'] }"),
)
