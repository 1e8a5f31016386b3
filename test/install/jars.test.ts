// The second tarball, with the jars of Apache ZooKeeper.
// @module-tag current-zookeeper

import { appendFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, test } from 'vitest'
import { RELEASE_FOLDER, repositoryPaths } from '../../packages/launcher/dist/ensemble/apache/pinned.js'
import { shell } from '../deploy/support/guides.ts'
import { Project } from './project.ts'

const JARS = repositoryPaths().map(path => basename(path))

test('jars - the second tarball has each license, and installs only the pinned jars without Maven', async () => {
  await using project = new Project()
  const whole = await project.pack({ withJars: true })
  await project.install('--ignore-scripts', whole, whole.replace(/conclave-(?=[^/]*$)/, '$&zookeeper-'))
  const installed = join(project.folder, 'node_modules/conclave-zookeeper')
  for (const jar of JARS) {
    const folder = join(installed, 'licenses', basename(jar, '.jar'))
    const license = readdirSync(folder).find(name => name.startsWith('LICENSE'))!
    expect(readFileSync(join(folder, license), 'utf8'), jar).toMatch(
      /Apache License|CDDL|Permission is hereby/,
    )
  }

  const install = (out: string) =>
    shell(`PATH=/none '${process.execPath}' node_modules/.bin/conclave ensemble install --out ${out}`, {
      cwd: project.folder,
      env: { MVNW_REPOURL: '' },
    })
  writeFileSync(join(installed, RELEASE_FOLDER, 'lib/further.jar'), '')
  expect(readdirSync(join((await install('good')).trim(), 'lib')).sort()).toEqual(JARS.toSorted())

  appendFileSync(join(installed, RELEASE_FOLDER, 'lib', JARS[0]!), 'x')
  await expect(install('bad')).rejects.toThrow('pinned SHA-256: install the tarball conclave-zookeeper')
  expect(readdirSync(join(project.folder, 'bad'))).toEqual([])
})
