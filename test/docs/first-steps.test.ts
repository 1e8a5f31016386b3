import { test } from 'vitest'
import {
  followGettingStarted,
  followHealing,
  followJob,
  followReadme,
  followWatchLoop,
} from './first-steps.ts'

test('docs - the programs of the README run as they are', { tags: ['quick'] }, () => followReadme())

test('docs - Getting started works from the first task to the test', () => followGettingStarted())

test('docs - a task of Getting started outlasts three saves under a watcher', () => followWatchLoop())

test("docs - the README's job loses no result when its leader dies and a node joins", () => followJob())

test("docs - the README's service gets a new leader and a new replica after a kill", () => followHealing())
