import { eventually, freePort } from '@conclave/testing'
import { expect, test } from 'vitest'
import { useLinkedHosts } from '../cluster/agent/linked-hosts.ts'
import { answering, sendSteadily } from '../cluster/agent/steady-requests.ts'
import { runConclave } from '../support/conclave.ts'
import { launchBrowser } from './open-dashboard.ts'

const openHosts = useLinkedHosts()
const PATIENCE = { timeoutMs: 90_000, everyMs: 500 }

test(
  'traffic - each view shows it, warns of failures without a problem, and offers a bake',
  { tags: ['browser'] },
  async () => {
    const { up, link, conclave, cluster, connect, untilUp } = await openHosts({
      'v1/app.cjs': answering(200),
      'bad/app.cjs': answering(500),
    })
    const port = await freePort()
    const agent = up(`-n 1 --listen ${port} -- node app.cjs`)
    const url = new URL(await eventually(() => /The dashboard is at (\S+)/.exec(agent.stderr)?.[1]))
    await untilUp(1)
    const requests = sendSteadily(port)
    await using browser = await launchBrowser()
    const page = await browser.newPage()
    await page.goto(url.href)
    const api = (path: string): string => new URL(`/api/v1${path}`, url).href
    const metrics = async () => (await page.request.get(api('/metrics'))).text()
    const output = async (words: string) => {
      const command = conclave(words)
      return { code: (await command.ended).code, text: command.stdout + command.stderr }
    }
    const picture = page.getByRole('region', { name: 'Program web' })
    const chart = picture.getByRole('region', { name: 'Requests per second' })
    await chart.waitFor()
    expect((await output('status')).text).toMatch(
      /\n {4}[\d.]+ requests\/s {2}0 % 5xx {2}median [\d.]+ ms {2}p99 [\d.]+ m?s\n/,
    )
    expect((await output('top')).text).toMatch(/PROGRAM +REQUESTS\/S +5XX +MEDIAN +P99\nweb +[\d.]+ +0 % /)
    for (const name of [
      'request_rate',
      'error_ratio',
      'failure_ratio',
      'shed_rate',
      'unanswered_rate',
      'latency_median_seconds',
      'latency_p99_seconds',
    ])
      expect(await metrics()).toMatch(new RegExp(`^conclave_program_${name}\\{program="web"\\} \\d`, 'm'))

    link('bad')
    await picture.getByRole('button', { name: 'Restart', exact: true }).click()
    await page.getByLabel('Bake time').fill('1h')
    await page.getByLabel('Allow long polls').check()
    const posted = page.waitForRequest(/\/restart\?/)
    await page.getByRole('button', { name: 'Restart the program' }).click()
    expect(new URL((await posted).url()).search).toBe('?bakeMs=1h&allowLongPolls=true')
    await picture.getByText(/fails more often: .* Now 1 replica runs v1/).waitFor()
    await chart.getByText(/Restart at .*, rolled back/).waitFor()

    const restart = (query: string, data?: object) =>
      page.request.post(api(`/programs/web/restart${query}`), { data, headers: { Origin: url.origin } })
    expect([(await restart('?bakeMs=soon')).status(), (await restart('', { bakeMs: 1 })).status()]).toEqual([
      400, 400,
    ])
    expect((await restart('')).status()).toBe(204)
    await eventually(async () => (await cluster.status()).programs![0]!.warning, PATIENCE)
    const text = expect.stringMatching(/of the requests have failed in the last 20 s/)
    for (const words of ['status', 'top']) expect(await output(words)).toEqual({ code: 0, text })
    const doctor = await runConclave(['doctor', '--connect', connect, '--json'])
    const { findings, warnings } = JSON.parse(doctor.stdout)
    // The test's server has an open port, which is a finding of its own.
    expect([findings.filter(({ check }) => check === 'program'), warnings]).toMatchObject([
      [],
      [{ where: 'web', problem: text }],
    ])
    await page.getByRole('heading', { name: 'web mostly fails' }).waitFor()
    const failing = (await metrics()).split('\n').filter(line => /^conclave.*failing/i.test(line))
    expect(failing).toEqual([
      'conclave_troubles{kind="programFailing"} 0',
      'conclave_program_failing{program="web"} 0',
      'conclave_program_mostly_failing{program="web"} 1',
    ])

    await requests.stop()
    link('v1')
    expect(await (await restart('?bakeMs=100ms&allowLongPolls=true')).json()).toEqual({
      message: 'the new replicas have had no request and no task',
      warnings: [expect.stringContaining('too little traffic')],
    })
    await eventually(
      async () => expect(await metrics()).toContain('conclave_program_mostly_failing{program="web"} 0'),
      PATIENCE,
    )
    expect((await (await page.request.get(api('/programs/web/traffic'))).json()).restarts).toMatchObject(
      [true, false, false].map(isRolledBack => ({ isRolledBack })),
    )
    expect(await (await page.request.get(api('/programs/other/traffic'))).json()).toMatchObject({
      periods: Array(90).fill(null),
    })
  },
  300_000,
)
