import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { FILTERED_SERVICES, FILTERS } from '../../../packages/registry/test/consul/filters.ts'
import { startConsul } from './support.ts'

test('filter - Consul selects the same instances as Conclave', { tags: ['consul'] }, async () => {
  await using consul = await startConsul()
  for (const service of FILTERED_SERVICES) await consul.put('agent/service/register', service)
  const select = async (filter: string) => {
    const { json, text } = await consul.get(`health/service/shop?filter=${encodeURIComponent(filter)}`)
    return json?.map(entry => entry.Service.ID).join('') ?? text
  }
  await eventually(async () => (await select('')) === 'abc')
  expect(await Promise.all(FILTERS.map(async ([filter]) => [filter, await select(filter)]))).toEqual(FILTERS)
})
