// 0.9.0 deployment scripts that could notice a corrected verdict of `restart --bake`.

import { eventually, freePort } from '@conclave/testing'
import { printed, programsOf, statusOf, type Stage } from '../stage.ts'

const program = programsOf('0.9.0')
const APP = `require('http').createServer(({ url }, response) => {
  if (url !== '/poll') response.writeHead(url === '/bug' ? 500 : 200).end()
}).listen(process.env.PORT, '127.0.0.1')`

/** Bakes the same code again while `use` sends requests. Resolves with the exit code, and whether the command says "healthy". */
async function bake(
  stage: Stage,
  time: string,
  use: (get: (path: string) => Promise<unknown>) => Promise<unknown>,
) {
  const port = await freePort()
  const get = (path: string) =>
    statusOf(`http://127.0.0.1:${port}${path}`, { signal: AbortSignal.timeout(3_000) }).catch(() => 0)
  await stage.server()
  stage.write('app.cjs', APP)
  stage.conclave(`up --name web -n 1 --listen ${port} -- node app.cjs`)
  await eventually(async () => (await get('/')) === 200)
  for (let index = 0; index < 200; index++) await get('/')
  const restart = stage.conclave(`restart --name web --trial 0 --bake ${time}`)
  await printed(restart, 'Baking')
  await use(get)
  return [(await restart.ended).code, restart.stderr.includes('healthy')]
}

const times = (count: number, send: () => Promise<unknown>) =>
  Promise.all(Array.from({ length: count }, send))

program('bakes while its clients give up', { old: [0, true], today: [1, false] }, stage =>
  bake(stage, '8s', get => times(20, () => get('/poll'))),
)

program('bakes while one client causes a burst of errors', { old: [1, false], today: [0, false] }, stage =>
  bake(stage, '5s', async get => {
    await get('/')
    await times(30, () => get('/bug'))
  }),
)
