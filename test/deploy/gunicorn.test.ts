// @module-tag gunicorn

import { rmSync, symlinkSync } from 'node:fs'
import { eventually, freePort } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ask, useScenes } from '../cluster/agent/scene.ts'
import { program } from '../support/programs.ts'

const open = useScenes()

const wsgi = (answer: string): string => `
def app(environ, start_response):
    start_response('200 OK', [])
    return [b'${answer}']
`
/** Gunicorn listens while this loads, which takes longer than the default trial. */
const BROKEN = 'import time\ntime.sleep(4)\nimport a_missing_module\n'

test(
  'deployments - a release that gunicorn fails to load replaces no replica',
  { timeout: 180_000 },
  async () => {
    const { path, conclave, untilUp } = await open({
      'v1/shop.py': wsgi('one'),
      'v2/shop.py': BROKEN,
      'v3/shop.py': wsgi('three'),
    })
    vi.stubEnv('XDG_DATA_HOME', path('data'))
    onTestFinished(() => void vi.unstubAllEnvs())
    const link = (release: string): void => {
      rmSync(path('current'), { force: true })
      symlinkSync(release, path('current'))
    }
    const port = await freePort()
    const failures: string[] = []
    /** Sends requests to the stable port until the restart has ended. */
    const deploy = async (release: string) => {
      link(release)
      const restart = conclave('restart --name web')
      await eventually(
        async () => {
          const answer = await ask(port).catch(String)
          if (!['one', 'three'].includes(answer)) failures.push(answer)
          return !restart.isRunning
        },
        { timeoutMs: 120_000, everyMs: 50 },
      )
      return [(await restart.ended).code, restart.stderr]
    }

    link('v1')
    const gunicorn = `exec '${program('gunicorn')}' --bind 127.0.0.1:$PORT shop:app`
    const up = `up --name web -n 2 --listen 127.0.0.1:${port} --`.split(' ')
    conclave([...up, 'sh', '-c', gunicorn], { cwd: 'current' })
    const pids = (await untilUp(2)).map(({ pid }) => pid)

    expect(await deploy('v2')).toEqual([1, expect.stringMatching(/exit code 3\. Now 2 replicas run v1 on/)])
    expect((await untilUp(2)).map(({ pid }) => pid)).toEqual(pids)
    expect(await deploy('v3')).toEqual([0, expect.any(String)])
    expect([await ask(port), failures]).toEqual(['three', []])
  },
)
