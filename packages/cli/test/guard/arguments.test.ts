// @module-tag linux

import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import type { Command } from 'commander'
import { describe, expect, test } from 'vitest'
import { electCommand } from '../../src/commands/elect/command.ts'
import { lockCommand } from '../../src/commands/lock/command.ts'
import { scheduleCommand } from '../../src/commands/schedule/command.ts'

/** Nothing listens there, so a command that connects fails in another way. */
const NOWHERE = ['--connect', '127.0.0.1:1', '--session-timeout', '100ms']

function run(command: Command, ...args: readonly string[]): Promise<Command> {
  return command.parseAsync([...NOWHERE, ...args], { from: 'user' })
}

describe('arguments of commands that run a program', () => {
  test.each([
    ['/', "'/' belongs to ZooKeeper: name a znode of your own, such as /deploy"],
    [
      '/zookeeper/config',
      "'/zookeeper/config' belongs to ZooKeeper: name a znode of your own, such as /deploy",
    ],
    ['deploy', "'deploy' is not the path of a znode: a path must start with /"],
    ['/a//b', "'/a//b' is not the path of a znode: a path must not contain // (at character 3)"],
  ])('path - %s is refused in one sentence', async (path, sentence) => {
    const refused = run(lockCommand(), path, '--', 'true')
    await expect(refused).rejects.toMatchObject({ code: 'USAGE', message: sentence })
  })

  test('program - a machine that cannot start it says so at once, and not when its turn comes', async () => {
    await using folder = temporaryFolder()
    for (const [program, exitCode] of [
      ['no-such-program', 127],
      [join(folder.path, 'missing'), 127],
      [folder.path, 126],
    ] as const) {
      const ends = [
        run(scheduleCommand(), '0 3 * * *', '/backup', '--', program),
        run(electCommand(), '/billing', '--', program),
      ]
      await Promise.all(ends.map(end => expect(end).rejects.toMatchObject({ exitCode })))
    }
  })
})
