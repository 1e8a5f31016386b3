// Sends the same requests to Consul and to Conclave. `comparable` names every difference that the answers may have.

import { eventually } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { engines } from '../../support/engines.ts'
import { comparable } from './differential/comparable.ts'
import { serveConsul, startConsul, type ConsulApi } from './support.ts'

/**
 * `METHOD PATH`, and a body. `$a` is the id of the session with that name, and `$index` is the `ModifyIndex` of the key that was
 * read last. `refused` compares only that both give an error, because Consul answers many mistakes of clients with 500.
 */
type Step = readonly [request: string, body?: unknown, expectation?: 'refused']

const NOBODY = '00000000-0000-0000-0000-000000000000'

const KEYS: readonly Step[] = [
  ['GET kv/app/a'],
  ['GET kv/app?recurse'],
  ['GET kv/?keys'],
  ['PUT kv/app/a?cas=5', 'x'],
  ['PUT kv/app/a?cas=0&flags=18446744073709551615', 'first'],
  ['PUT kv/app/a?cas=0', 'second'],
  ['GET kv/app/a'],
  ['PUT kv/app/a?cas=$index', 'third'],
  ['PUT kv/app/a?cas=$index', 'fourth'],
  ['DELETE kv/app/a?cas=$index'],
  ['GET kv/app/a?raw'],
  ['GET kv/app/a'],
  ['PUT kv/app/a', 'third'],
  ['GET kv/app/a'],
  ['PUT kv/app/'],
  ['PUT kv/app/b/c%20d%3F', 'ü'],
  ['PUT kv/app/b/e', '2'],
  ['PUT kv/apple', '3'],
  ['GET kv/app?recurse=1'],
  ['GET kv/app/?recurse&raw'],
  ['GET kv/app/?keys'],
  ['GET kv/app/?keys&separator=/'],
  ['GET kv/?keys&separator=/'],
  ['GET kv/app/a?stale='],
  ['GET kv/app/a?consistent&index=999999999999&wait=10ms'],
  ['DELETE kv/app/a?cas=0'],
  ['DELETE kv/app/a?cas=$index'],
  ['DELETE kv/app/a?cas=7'],
  ['DELETE kv/app/b?recurse'],
  ['GET kv/?recurse'],
  ['DELETE kv/?recurse'],
  ['GET kv/?recurse'],
  ['GET kv/'],
  ['PUT kv/'],
  ['DELETE kv/'],
  ['POST kv/a'],
  ['GET kv/a?index=x'],
  ['GET kv/a?stale&consistent'],
  ['GET kv/a?dc=other'],
  ['PUT kv/a?cas=x', '', 'refused'],
  ['PUT kv/a', 'x'.repeat((512 << 10) + 1)],
]

const SESSIONS: readonly Step[] = [
  ['GET session/list'],
  ['PUT session/create', { name: 'a', ttl: '600.0s', lockdelay: '0s' }],
  ['PUT session/create', { Name: 'b', Behavior: 'delete', LockDelay: 60, Checks: [] }],
  ['PUT session/create', { Name: 'c' }],
  ['GET session/info/$a'],
  ['GET session/info/$b'],
  ['GET session/info/$c'],
  ['PUT session/renew/$a'],
  ['PUT session/renew/$c'],
  ['PUT kv/lock?acquire=$a&flags=3304740253564472344', 'a'],
  ['PUT kv/lock?acquire=$b', 'b'],
  ['PUT kv/lock?release=$b', 'b'],
  ['GET kv/lock'],
  ['PUT kv/lock?acquire=$a', 'again'],
  ['GET kv/lock'],
  ['PUT kv/lock?release=$a'],
  ['PUT kv/lock?release=$a'],
  ['GET kv/lock'],
  ['PUT kv/lock?acquire=$a', 'kept'],
  ['PUT session/destroy/$a'],
  ['GET kv/lock'],
  ['PUT kv/lock?acquire=$b', 'b'],
  ['GET kv/lock'],
  ['PUT session/destroy/$b'],
  ['GET kv/lock'],
  ['PUT kv/lock?acquire=$c', 'delayed'],
  ['PUT kv/other?acquire=$c'],
  ['DELETE kv/other'],
  ['PUT kv/other?acquire=$c'],
  ['GET kv/other'],
  ['PUT kv/none?release=$c'],
  ['PUT kv/other?acquire=$c&cas=1'],
  ['PUT kv/free?acquire=$a'],
  ['PUT session/renew/$a'],
  ['PUT session/destroy/$a'],
  ['GET session/info/$a'],
  [`GET session/info/${NOBODY}`],
  ['GET session/list'],
  ['GET session/node/other'],
  ['PUT session/create', { TTL: '1s' }],
  ['PUT session/create', { Behavior: 'keep' }, 'refused'],
  ['PUT session/create', { Node: 'other' }, 'refused'],
]

const WEB = { Name: 'web', Address: '127.0.0.1', Port: 80, Meta: { v: '1' } }
const READ_WEB: readonly Step[] = [
  ['GET health/service/web'],
  ['GET health/service/WEB?passing=true'],
  ['GET health/service/web?passing=false&tag=BLUE'],
  ['GET health/checks/web'],
  ['GET health/state/critical'],
  ['GET catalog/service/web?tag=blue&tag=all'],
  ['GET catalog/services'],
  ['GET agent/services'],
  ['GET agent/checks'],
  ['GET agent/health/service/name/web?format=text'],
]

const SERVICES: readonly Step[] = [
  ['GET health/service/web'],
  ['GET catalog/service/web'],
  ['GET catalog/datacenters'],
  ['GET catalog/node/other'],
  [
    'PUT agent/service/register',
    { ...WEB, ID: 'web/1', Tags: ['all', 'blue'], Check: { TTL: '1h', Notes: 'n' } },
  ],
  [
    'PUT agent/service/register',
    {
      ...WEB,
      ID: 'web2',
      tags: ['all'],
      enable_tag_override: true,
      Weights: { Passing: 5, Warning: 2 },
      Check: null,
      checks: [
        { ttl: '1h', status: 'passing' },
        { TTL: '1h', CheckID: 'own', Name: 'Own' },
      ],
    },
  ],
  ...READ_WEB,
  ['PUT agent/check/pass/service:web/1?note=fine'],
  ['PUT agent/check/update/own', { Status: 'warning', Output: 'slow' }],
  ...READ_WEB,
  ['PUT agent/service/maintenance/web/1?enable=true&reason=disk'],
  ['PUT agent/check/deregister/own'],
  ['PUT agent/check/register', { Name: 'more', ServiceID: 'web2', TTL: '1h', Status: 'passing' }],
  ...READ_WEB,
  ['PUT agent/service/maintenance/web/1?enable=false'],
  ['PUT agent/service/register', { ...WEB, ID: 'web/1', Port: 81, Tags: ['all'], Check: { TTL: '1h' } }],
  ['PUT agent/service/register', { ...WEB, ID: 'web2', Tags: ['all'] }],
  ...READ_WEB,
  ['GET agent/service/web2'],
  ['PUT session/create', { Name: 'd', ServiceChecks: [{ ID: 'more' }] }],
  ['GET session/info/$d'],
  ['PUT session/create', { ServiceChecks: [{ ID: 'none' }] }, 'refused'],
  ['PUT agent/service/deregister/web%2F1'],
  ['PUT agent/service/deregister/web2'],
  ['PUT agent/service/deregister/web2'],
  ...READ_WEB.slice(0, -1),
  ['GET agent/service/web2'],
  ['GET agent/health/service/name/web'],
  ['GET agent/service/deregister/web2'],
  ['PUT agent/check/pass/own'],
  ['PUT agent/check/deregister/own'],
  ['PUT agent/service/maintenance/web2?enable=true'],
  ['PUT agent/service/maintenance/web2'],
  ['PUT agent/service/register', {}],
  ['PUT agent/service/register', { Name: 'a', Unknown: 1 }],
  ['PUT agent/service/register', { Name: 'a', Check: { TCP: '127.0.0.1:1' } }],
  ['GET health/service/'],
]

/** Runs steps against one system, and returns what can be compared. */
function player(api: ConsulApi) {
  const names = new Map<string, string>()
  const seenIndexes = new Map<string, number>()
  return async ([request, body, expectation]: Step) => {
    const [method, path] = request.replaceAll(/\$\w+/g, name => names.get(name)!).split(' ')
    const { status, headers, json, text } = await api.send(method!, path!, body)
    if (expectation === 'refused') return { isRefused: status >= 400 }
    if (path === 'session/create' && status === 200) {
      const { Name, name } = body as Record<string, string>
      names.set(`$${Name ?? name}`, json.ID)
    }
    const entry = json?.[0]?.Key === undefined ? undefined : json[0]
    const isModified = entry && seenIndexes.get(entry.Key) !== entry.ModifyIndex
    if (entry) names.set('$index', String(entry.ModifyIndex))
    if (entry) seenIndexes.set(entry.Key, entry.ModifyIndex)
    let known = text
    for (const [name, id] of names) if (name !== '$index') known = known.replaceAll(id, name)
    // Numbers of 64 bits become texts.
    const parsed =
      json === undefined ? known : JSON.parse(known.replaceAll(/"Flags": ?(\d+)/g, '"Flags":"$1"'))
    if (path === 'catalog/services') for (const tags of Object.values<string[]>(parsed)) tags.sort()
    const isRead = status === 200 || (status === 404 && path!.startsWith('kv/'))
    return {
      status,
      isModified,
      // Clients read only the first words of some errors.
      body:
        json !== undefined || isRead
          ? comparable(parsed)
          : /^(invalid session( ttl)?|CheckID .*)/i.exec(known)?.[0],
      hasIndex: isRead && Number(headers.get('x-consul-index')) > 0,
      knownLeader: isRead && headers.get('x-consul-knownleader'),
    }
  }
}

describe.each(engines)('the same requests, on $name', engine => {
  test('consul - Conclave answers as Consul does', { tags: ['consul', ...engine.tags] }, async () => {
    await using server = await engine.start()
    await using conclave = await serveConsul(server.connectString)
    await using consul = await startConsul()
    const [ours, theirs] = [player(conclave), player(consul)]
    for (const step of [...KEYS, ...SESSIONS, ...SERVICES]) {
      const answer = await ours(step)
      let expected = await theirs(step)
      if (/^GET (health|catalog)/.test(step[0])) {
        // Consul's agent passes the results of checks to its catalogue in the background.
        const isEqual = async () => JSON.stringify((expected = await theirs(step))) === JSON.stringify(answer)
        await eventually(isEqual, { timeoutMs: 10_000, everyMs: 100 }).catch(() => {})
      }
      expect.soft(answer, step[0]).toEqual(expected)
    }
  })
})
