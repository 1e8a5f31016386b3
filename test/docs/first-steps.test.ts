import { test } from 'vitest'
import { followGettingStarted, followReadme, followWatchLoop } from './first-steps.ts'

test('docs - the programs of the README run as they are', { tags: ['quick'] }, () => followReadme())

test('docs - Getting started works from the first task to the test', () => followGettingStarted())

test('docs - a task of Getting started outlasts three saves under a watcher', () => followWatchLoop())
