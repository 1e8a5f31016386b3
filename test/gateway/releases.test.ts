import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { useScenes, web } from '../cluster/agent/scene.ts'
import { launchBrowser } from './open-dashboard.ts'

const open = useScenes()

test(
  'releases - each view shows the releases and the progress of a restart',
  { tags: ['browser'] },
  async () => {
    const { conclave, cluster, untilUp, copies, write } = await open({ 'v1/app.cjs': web('') })
    const up = conclave('up --name web -n 2 --start-timeout 1h -- node app.cjs', { cwd: 'v1' })
    const url = new URL(await eventually(() => /The dashboard is at (\S+)/.exec(up.stderr)?.[1]))
    await untilUp(2)
    await using browser = await launchBrowser()
    const page = await browser.newPage()
    await page.goto(url.href)
    const picture = page.getByRole('region', { name: 'Program web' })
    await picture.getByText('Release: v1').waitFor()

    write('v1/app.cjs', `if (process.env.CONCLAVE_COPY === '1') setInterval(() => {}, 1000); else ${web('')}`)
    const stop = new AbortController()
    const restarting = cluster.restart({ name: 'web', trialMs: 0, signal: stop.signal }).catch(String)
    await eventually(async () =>
      (await copies()).some(({ place, state }) => place === 1 && state === 'starting'),
    )
    await picture.getByText('The restart has replaced 1 of 2 replicas.').waitFor()
    await picture.getByRole('row', { name: /^web\.0 on \S+ up v1 \(restart \w{8}\)/ }).waitFor()
    for (const [words, text] of [
      [
        'status',
        /release mixed\n +restart (\w{8}) has replaced 1 of 2\n +v1 \(restart \1\) {2}1 replica on .*\n +v1 {2}1 replica/,
      ],
      ['top', /web +2\/2 .* mixed\n/],
      ['nodes', /replica 0 +up .* v1 \(restart \w{8}\)\n.*replica 1 +up .* v1\n/],
      ['top programs --json', /"rollout": \{[^}]*"replaced": 1,/],
    ] as const) {
      const command = conclave(words)
      await command.ended
      expect(command.stdout).toMatch(text)
    }
    const metrics = await (await page.request.get(new URL('/api/v1/metrics', url).href)).text()
    expect(metrics.split('\n')).toEqual(
      expect.arrayContaining([
        'conclave_program_releases{program="web"} 2',
        'conclave_program_restarting{program="web"} 1',
      ]),
    )
    stop.abort('enough')
    expect(await restarting).toBe('enough')
  },
)
