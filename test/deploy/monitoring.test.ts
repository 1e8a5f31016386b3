import { copyFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ValueStore } from '@conclave/cluster'
import { deferred } from '@conclave/core'
import { eventually, freePort, TestProcess } from '@conclave/testing'
import { startAgent } from 'conclave'
import { describe, expect, onTestFinished, test } from 'vitest'
import { readText, root } from '../architecture/repository.ts'
import { TaskCluster } from '../cluster/support/task-cluster.ts'
import { program } from '../support/programs.ts'
import { blockOf, shell } from './support/guides.ts'

const RULES = 'deploy/monitoring/alerts.yaml'
const CONCLAVE = `'${process.execPath}' '${join(root, 'packages/conclave/bin/conclave.js')}' `
const SLOWLY = { everyMs: 300, timeoutMs: 120_000 }
const NODE = { tasks: new URL('./support/tasks.js', import.meta.url), slots: 2, threads: 1, cluster: 'shop' }

/** A gateway and a Prometheus, started with the guide's commands and settings. */
async function monitor(scene: TaskCluster) {
  const [port, address] = [String(await freePort()), `127.0.0.1:${await freePort()}`]
  const cwd = scene.path('.')
  const commands = blockOf('monitoring', 'tokens add')
    .replace('7400', port)
    .replace('\nconclave ', '\nexec conclave ')
  const gateway = new TestProcess('sh', ['-ec', commands.replaceAll('conclave ', CONCLAVE)], {
    cwd,
    env: { CONCLAVE_CONNECT: scene.connect },
  })
  copyFileSync(join(root, RULES), scene.path('alerts.yaml'))
  const settings = blockOf('monitoring', 'scrape_configs').replace('7400', port)
  // A scrape may wait 2 seconds for a leader.
  writeFileSync(scene.path('prometheus.yml'), settings.replace('15s', '3s'))
  const flags = [
    '--config.file=prometheus.yml',
    '--storage.tsdb.path=series',
    `--web.listen-address=${address}`,
  ]
  const prometheus = new TestProcess(program('promtool', 'prometheus'), flags, { cwd })
  const read = async (path: string) => {
    const { data, error } = await (await fetch(`http://${address}/api/v1/${path}`)).json()
    if (error !== undefined) throw new Error(error)
    return data
  }
  return {
    read,
    query: async (query: string) => (await read(`query?${new URLSearchParams({ query })}`)).result,
    [Symbol.asyncDispose]: async () => void (await Promise.all([gateway.kill(), prometheus.kill()])),
  }
}

describe('monitoring', { tags: ['promtool'] }, () => {
  test('monitoring - promtool accepts the rules, and each alert fires in its case', async () => {
    const promtool = `'${program('promtool')}'`
    const output = await shell(
      `${promtool} check rules ${RULES}\n${promtool} test rules test/deploy/alerts.test.yaml`,
    )
    expect(output).toContain('22 rules found')
    const firing = readText('test/deploy/alerts.test.yaml').matchAll(/alertname: (\w+)\s+exp_alerts/g)
    expect(new Set([...firing].map(([, name]) => name)).size).toBe(22)
  })

  test('monitoring - each query finds what happens in a real cluster', { tags: ['kubernetes'] }, async () => {
    const broken = () => Promise.reject(new Error('the store is gone'))
    const valueStore: ValueStore = { put: broken, get: broken, delete: () => Promise.resolve() }
    await using scene = await TaskCluster.start({ ...NODE, valueStore })
    await scene.nodes[0]!.cluster.store.set(scene.path('store'))
    const { cluster } = scene.nodes[0]!
    await using prometheus = await monitor(scene)
    const { query } = prometheus
    await eventually(async () => (await query('conclave_queues_up == 1')).length === 1, SLOWLY)

    const [{ rules }] = (await prometheus.read('rules')).groups
    /** The alerts whose condition holds. No test can wait for an old task. */
    const alertsAre = (...expected: string[]) =>
      eventually(async () => {
        const names: string[] = []
        for (const rule of rules)
          if ((await query(rule.query.replace('> 300', '> 0'))).length > 0) names.push(rule.name)
        expect(names).toEqual(expected.map(name => `Conclave${name}`))
        return true
      }, SLOWLY)
    const chart = await shell(
      `'${program('kubernetes', 'helm')}' template shop deploy/helm/conclave --show-only templates/autoscaling.yaml ` +
        '--set image=shop:1,secrets.create=false,autoscaling.enabled=true,autoscaling.prometheus=any,autoscaling.job=shop',
    )
    const scaling = () => query(chart.split('query: >-')[1]!)
    /** The query adds the two slots of the leader. */
    const slotsAre = (slots: number) =>
      eventually(async () => Number((await scaling())[0]?.value[1]) === slots + 2, SLOWLY)
    await alertsAre()
    await slotsAre(0)

    await cluster.queue('paused').configure({ maxBytes: 100_000 })
    await cluster.queue('paused').pause()
    await cluster.queue('paused').add('length', 'x'.repeat(90_000))
    const stalled = await cluster.queue('typos').add('lenght', '')
    await alertsAre('TaskStalled', 'QueueNearLimit')
    // The misspelt task keeps one slot.
    await slotsAre(1)

    await cluster.queue('slow').configure({ rateLimit: { max: 1, durationMs: 3_600_000 } })
    await cluster.queue('slow').addMany(['a', 'b'].map(input => ({ task: 'length', input })))
    await cluster.queue('failing').add('fail', null, { attempts: 1 })
    const hopeless = await cluster.queue('hopeless').add('fail', null, { attempts: 1 })
    await expect(hopeless.result()).rejects.toThrow('on purpose')
    await cluster.queue('large').add('repeat', 300_000, { attempts: 1 })
    await cluster.submit('length', ['a'], { delayMs: 3_600_000 })
    const troubles = ['OldTasks', 'NewDeadLetters', 'TaskStalled', 'QueueNearLimit', 'StoreFailing']
    await alertsAre(...troubles)
    const release = deferred()
    await using _worker = await cluster.queue('held').work({ hold: () => release.promise })
    await cluster.queue('held').addMany([1, 2, 3].map(input => ({ task: 'hold', input })))
    await slotsAre(4).finally(release.resolve)
    await slotsAre(1)

    const web = await startAgent({
      connect: scene.connect,
      cluster: 'shop',
      name: 'web',
      nodes: 1,
      command: ['sleep', '600'],
    })
    onTestFinished(() => web.close())
    const { panels, templating } = JSON.parse(readText('deploy/monitoring/dashboard.json'))
    const filled = (text: string) =>
      text.replaceAll('$job', 'shop').replaceAll('$queue', '.*').replaceAll('$__rate_interval', '5m')
    for (const { expr, legendFormat = '' } of panels.flatMap(({ targets = [] }) => targets)) {
      const labels = [...legendFormat.matchAll(/\{\{(\w+)\}\}/g)].map(([, label]) => label)
      const hasNumbers = async () => {
        const series = await query(filled(expr))
        if (series.some(({ value }) => value[1] !== 'NaN')) return series
        // Quantiles need tasks that run between two scrapes.
        await cluster.queue('busy').add('length', '')
        return undefined
      }
      const series = await eventually(hasNumbers, { ...SLOWLY, what: expr })
      expect(Object.keys(series[0].metric), expr).toEqual(labels)
    }
    for (const { query: text } of templating.list.filter(({ type }) => type === 'query')) {
      const [, selector, label] = /^label_values\((.*), (\w+)\)$/.exec(filled(text))!
      const values = await prometheus.read(
        `label/${label}/values?${new URLSearchParams({ 'match[]': selector! })}`,
      )
      expect(values).toContain(label === 'job' ? 'shop' : 'paused')
    }

    await web.close()

    const advice = readText('docs/guides/alerts.md').match(/(?<=`conclave )(status|nodes|queues)[^`]*/g)!
    for (const command of new Set(advice)) {
      const id = command.includes('discard') ? hopeless.id : stalled.id
      const filledIn = command.replace('QUEUE', 'failing').replace('ID', id)
      await shell(`${CONCLAVE}${filledIn} --cluster shop --connect ${scene.connect}`)
    }

    await scene.nodes[0]!.close()
    const holds = async (name: string) =>
      (await query(rules.find(rule => rule.name === `Conclave${name}`).query)).length > 0
    await eventually(() => holds('NoLeader'), SLOWLY)
    expect(await scaling()).toEqual([])
    await scene.wipeServer('data', () =>
      eventually(async () => (await holds('NoQuorum')) && !(await holds('NoLeader')), SLOWLY),
    )
  })
})
