import { expect, test } from 'vitest'
import { compileFilter } from '../../src/consul/filter/compile-filter.ts'
import { HEALTH_ENTRY } from '../../src/consul/filter/selectors.ts'
import { consulFixture } from './consul-fixture.ts'
import { FILTERED_SERVICES, FILTERS } from './filters.ts'

async function filtering() {
  const consul = await (await consulFixture())()
  for (const service of FILTERED_SERVICES) await consul.put('agent/service/register', service)
  return (path: string, filter: string) => consul.get(`${path}?filter=${encodeURIComponent(filter)}`)
}

test('filter - each expression selects its instances', async () => {
  const get = await filtering()
  for (const [filter, ids] of FILTERS) {
    const { json } = await get('health/service/shop', filter)
    expect(json.map(entry => entry.Service.ID).join(''), filter).toBe(ids)
  }
})

test('filter - every list of services, checks and nodes applies it', async () => {
  const get = await filtering()
  for (const [path, selector, value] of [
    ['agent/services', 'ID', 'a'],
    ['agent/checks', 'ServiceID', 'a'],
    ['catalog/services', 'ServiceMeta.env', 'prod'],
    ['catalog/service/shop', 'ServicePort', '80'],
    ['catalog/nodes', 'Node', 'conclave'],
    ['catalog/node/conclave', 'ID', 'a'],
    ['health/checks/shop', 'Status', 'critical'],
    ['health/state/any', 'ServiceID', 'a'],
    ['health/node/conclave', 'CheckID', 'serfHealth'],
  ] as const) {
    for (const [wanted, count] of [
      [value, 1],
      ['7', 0],
    ] as const) {
      const { json } = await get(path, `${selector} == "${wanted}"`)
      expect(Object.keys(json.Services ?? json), path).toHaveLength(count)
    }
  }
  expect((await get('health/service/nothing', 'Servce.ID == a')).status).toBe(400)
  expect((await get('session/list', 'ID == a')).status).toBe(400)
})

test.each([
  ['Service.Name == a', 'Service.Name is unknown: instead of Name, use one of Service, ID'],
  ['constructor == a', 'is unknown'],
  ['Service.ID.x == a', 'has no field x'],
  ['Service.ID = a', 'at character 12, not ='],
  ['Service.ID == "a', 'needs a value at character 15'],
  ['(Service.ID == a', 'needs ")" at its end'],
  ['Service.ID == a AND Service.Port == 1', 'not AND'],
  ['Service.ID == a and', 'needs a selector'],
  ['Service.Port == http', 'is a number'],
  ['Service.Tags == a', 'has several values'],
  ['1 in Service.Port', 'is no string'],
  ['Service.ID not matches "a"', 'does not support "matches"'],
])('filter - %s is refused', (filter, message) => {
  expect(() => compileFilter(filter, HEALTH_ENTRY)).toThrow(message)
})

test('filter - its length and its depth are limited', () => {
  const compiling = (length: number, depth: number) => () =>
    compileFilter(`${'('.repeat(depth)}Service.ID == a${')'.repeat(depth)}`.padEnd(length), HEALTH_ENTRY)
  expect(compiling(4_096, 32)).not.toThrow()
  expect(compiling(4_097, 32)).toThrow('4096 characters')
  expect(compiling(4_096, 33)).toThrow('32 levels')
})
