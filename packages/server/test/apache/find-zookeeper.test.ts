// @module-tag linux

import { UsageError } from '@conclave/core'
import { findZooKeeper } from '@conclave/server'
import { temporaryFolder } from '@conclave/testing'
import { mkdir, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { expect, test } from 'vitest'

async function folderWith(...files: readonly string[]): Promise<{ path: string } & AsyncDisposable> {
  const folder = temporaryFolder()
  for (const file of files) {
    await mkdir(join(folder.path, file, '..'), { recursive: true })
    await writeFile(join(folder.path, file), '')
  }
  return folder
}

test('findZooKeeper - takes the release that CONCLAVE_ZOOKEEPER_HOME names, and Java from PATH', async () => {
  await using folder = await folderWith('lib/zookeeper-3.9.3.jar', 'java/java')
  const bin = join(folder.path, 'java')
  const PATH = ['/nonexistent', bin].join(delimiter)
  expect(findZooKeeper({ CONCLAVE_ZOOKEEPER_HOME: folder.path, PATH })).toEqual({
    java: join(bin, 'java'),
    classPath: join(folder.path, 'lib', '*'),
  })
})

test('findZooKeeper - prefers JAVA_HOME, and takes a plain folder of jars', async () => {
  await using folder = await folderWith('zookeeper.jar', 'other/java', 'jdk/bin/java')
  const env = {
    CONCLAVE_ZOOKEEPER_HOME: folder.path,
    JAVA_HOME: join(folder.path, 'jdk'),
    PATH: join(folder.path, 'other'),
  }
  expect(findZooKeeper(env)).toEqual({
    java: join(folder.path, 'jdk/bin/java'),
    classPath: join(folder.path, '*'),
  })
})

test("findZooKeeper - uses the logger's settings of a release", async () => {
  await using folder = await folderWith('lib/zookeeper-3.9.3.jar', 'conf/logback.xml', 'bin/java')
  expect(findZooKeeper({ CONCLAVE_ZOOKEEPER_HOME: folder.path })?.classPath).toBe(
    [join(folder.path, 'conf'), join(folder.path, 'lib', '*')].join(delimiter),
  )
})

test("findZooKeeper - prefers the folder's own Java", async () => {
  await using folder = await folderWith('lib/zookeeper.jar', 'bin/java', 'jdk/bin/java')
  const env = { CONCLAVE_ZOOKEEPER_HOME: folder.path, JAVA_HOME: join(folder.path, 'jdk') }
  expect(findZooKeeper(env)?.java).toBe(join(folder.path, 'bin/java'))
})

test('findZooKeeper - refuses a folder without ZooKeeper, and finds nothing without Java', async () => {
  await using folder = await folderWith('lib/zookeeper-jute-3.9.3.jar')
  expect(() => findZooKeeper({ CONCLAVE_ZOOKEEPER_HOME: folder.path })).toThrow(UsageError)
  expect(findZooKeeper({ PATH: folder.path })).toBeUndefined()
})
