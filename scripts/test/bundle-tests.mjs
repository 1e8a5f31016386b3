// Bundles the selected unit tests with the sources that they import. Node.js then loads them itself. Vite would compile
// each module separately, and would turn each use of an import into a getter call.

import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { extname, join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { root } from '../workspaces.mjs'

const plugin = {
  name: 'workspaces',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^[@\w]/ }, ({ path, kind }) =>
      kind === 'entry-point' || /^@?conclave(\/|$)/.test(path) ? undefined : { external: true },
    )
    // Some modules find other files beside them.
    onLoad({ filter: /\.tsx?$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replaceAll('import.meta.url', JSON.stringify(pathToFileURL(path))),
      loader: extname(path).slice(1),
    }))
  },
}

/** A global set-up of Vitest. Watch mode keeps Vite, which follows changes. */
export default async function bundleTests(project) {
  const { config, state } = project.vitest
  if (config.watch) return undefined
  const entryPoints = state.getPaths().filter(path => project.matchesTestGlob(path))
  mkdirSync(join(root, '.cache'), { recursive: true })
  const outdir = mkdtempSync(join(root, '.cache', 'bundled-tests-'))
  await build({
    entryPoints,
    outdir,
    outbase: root,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node20.19',
    conditions: ['@conclave/source'],
    sourcemap: true,
    sourcesContent: false,
    logLevel: 'error',
    plugins: [plugin],
  })
  const bundleOf = path => join(outdir, relative(root, path)).replace(/\.ts$/, '.js')
  project.provide('bundles', Object.fromEntries(entryPoints.map(path => [path, bundleOf(path)])))
  return () => rmSync(outdir, { recursive: true })
}
