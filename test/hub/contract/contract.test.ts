// @module-tag ci

// One contract for the API: each story and each probe has the same answer on each route.

import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { answerOf } from './answer.ts'
import { PROBES, stageOn, type Stage } from './probes.ts'
import { ROUTES, type Route } from './routes.ts'
import { STORIES } from './stories.ts'

const routes: Route[] = []
const stages: Record<string, Stage> = {}

/** Resolves to what each route answers. */
async function onEachRoute<Answer>(ask: (stage: Stage) => Promise<Answer>): Promise<Record<string, Answer>> {
  const asked = Object.entries(stages).map(async ([name, stage]) => [name, await ask(stage)])
  return Object.fromEntries(await Promise.all(asked))
}

const onAll = (answer: unknown) => Object.fromEntries(Object.keys(ROUTES).map(name => [name, answer]))

describe('contract', { tags: ['apache-zookeeper'] }, () => {
  beforeAll(async () => {
    for (const [name, open] of Object.entries(ROUTES)) {
      routes.push(await open())
      stages[name] = await stageOn(routes.at(-1)!)
    }
  })

  afterAll(() => Promise.all(routes.map(route => route[Symbol.asyncDispose]())))

  test.for(STORIES)('%s', async ([, tell, expected]) => {
    expect(await onEachRoute(stage => answerOf(() => tell(stage)))).toEqual(onAll(expected))
  })

  describe.for(PROBES)('%s', ([title, probe, methods, allowed]) => {
    test.for(methods)('$title', async method => {
      const name = `${title}-${method.title}`.replaceAll(/\W/g, '-')
      const fates = await onEachRoute(stage => probe(stage, method, name))
      expect(fates).toEqual(onAll(fates['directly']))
      for (const [call, fate] of Object.entries(fates['directly']!))
        expect(fate, call).toMatch(allowed(method))
    })
  })
})
