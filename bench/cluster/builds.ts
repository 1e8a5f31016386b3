import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as ClusterPackage from '@conclave/cluster'
import type * as TestingPackage from '@conclave/testing'

/** The folder of a built checkout of Conclave. */
export type Build = string

export const THIS_BUILD: Build = resolve(import.meta.dirname, '../../..')

/** Builds the previous release from the history of this repository, as the tests do. */
export async function buildPreviousRelease(): Promise<Build> {
  const { builtRelease, PREVIOUS_RELEASE } = await importReleases()
  return builtRelease(PREVIOUS_RELEASE)
}

/** `source` is the version of a release, or the folder of a built checkout. */
export async function findBuild(source: string): Promise<Build> {
  const commit = (await importReleases()).RELEASES[source]
  if (commit !== undefined) return (await importReleases()).builtRelease(commit)
  if (existsSync(join(source, 'packages/conclave/dist'))) return resolve(source)
  throw new Error(`${source} is neither the version of a release nor the folder of a built checkout`)
}

function importReleases(): Promise<{
  readonly RELEASES: Readonly<Record<string, string>>
  readonly PREVIOUS_RELEASE: string
  readonly builtRelease: (commit: string) => Promise<Build>
}> {
  return import(pathToFileURL(join(THIS_BUILD, 'scripts/releases.mjs')).href)
}

interface Packages {
  readonly cluster: typeof ClusterPackage
  readonly testing: typeof TestingPackage
}

export function importFrom<Name extends keyof Packages>(build: Build, name: Name): Promise<Packages[Name]> {
  // Resolves to the bundle that users load.
  const entry = createRequire(resolve(build, 'package.json')).resolve(`@conclave/${name}`)
  return import(pathToFileURL(entry).href)
}
