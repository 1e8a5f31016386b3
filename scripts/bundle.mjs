// Bundles programs and packages, because loading hundreds of modules takes longer than the rest of a start. Code that is
// rarely needed is included but only runs on demand. Run this after each build. `npm run build` and `ensure.mjs` do that.
//
// - `packages/server/dist/program/bin.cjs` is the server. It is CommonJS, which Node.js starts 15 ms faster. The thread of
//   the log has its own file.
// - `packages/conclave/dist/program` contains the command line and the programs that it starts. They import the other packages.
//   Only `daily.cjs` contains them: see `packages/cli/src/cached-program.ts`.
// - `dist/bundle.js` of each package is what `import` loads. Its source map leads to the sources. Further entry
//   points have `dist/bundle-<topic>.js`. They share chunks, so that each class exists once.
// - The bundles of `conclave` contain the modules of the private packages `host` and `cli`, which have no bundles.
// - `packages/gateway/dist/page` is the dashboard.

import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { workspaceFile } from './assemble/specifiers.mjs'
import { CONTAINED, manifestOf, WORKSPACES } from './workspaces.mjs'

const packages = fileURLToPath(new URL('../packages', import.meta.url))
const server = join(packages, 'server', 'dist')
const conclave = join(packages, 'conclave', 'dist')

/** The bundles of these packages have chunks. `cluster` loads the code of a node on demand, `server` its pages, and `supervisor` its proxy. */
const SPLIT_LIBRARIES = ['conclave', 'cluster', 'hub', 'launcher', 'server', 'supervisor']

const shared = { write: false, bundle: true, platform: 'node', target: 'node20.19', logLevel: 'warning' }

/** A program in one file contains the modules of our packages, not their bundles, so that it can run rare ones on demand. */
export const modules = Object.fromEntries(
  WORKSPACES.map(name => [`@conclave/${name}`, join(packages, name, 'dist', 'index.js')]),
)

/** Defines `import.meta.url`, which CommonJS lacks, for finding files beside the program. */
const commonJs = {
  format: 'cjs',
  define: { 'import.meta.url': 'moduleUrl' },
  banner: { js: "'use strict'\nconst moduleUrl = require('node:url').pathToFileURL(__filename).href;" },
}

/** Bundles the modules of the private packages one by one, so that each chunk has only what its importers need. */
const containedModules = {
  name: 'contained-modules',
  setup: ({ onResolve }) =>
    onResolve({ filter: new RegExp(`^@conclave/(${CONTAINED.join('|')})/`) }, ({ path }) => ({
      path: join(packages, workspaceFile(path)),
    })),
}

/** The packages that the daily commands usually load. */
const DAILY_PACKAGES =
  /^(@conclave\/(client|cluster|core|discovery|launcher|protocol|recipes|supervisor)|commander|croner)$/

const onlyDailyPackages = {
  name: 'only-daily-packages',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^[@a-z]/ }, ({ path, kind }) => {
      if (kind === 'entry-point') return undefined
      if (!DAILY_PACKAGES.test(path)) return { path, external: true }
      return path in modules ? { path: modules[path] } : undefined
    }),
}

/** The builds of each folder with programs. */
const PROGRAMS = new Map([
  [
    join(server, 'program'),
    [
      {
        entryPoints: [join(server, 'bin.js')],
        outfile: join(server, 'program', 'bin.cjs'),
        ...commonJs,
        alias: modules,
      },
      {
        entryPoints: [join(server, 'storage', 'log-thread', 'log-worker.js')],
        outfile: join(server, 'program', 'log-worker.js'),
        format: 'esm',
        alias: modules,
      },
    ],
  ],
  [
    join(conclave, 'program'),
    [
      {
        entryPoints: [
          'conclave/dist/bin.js',
          'host/dist/local-cluster/node-main.js',
          'cli/dist/ecosystem/evaluate.js',
          'cli/dist/guard/guard.js',
          // The system tests call `main` many times in one process.
          'cli/dist/main.js',
          'host/dist/lessons/crowd.js',
          'host/dist/lessons/discovery/lesson-instance.js',
        ].map(path => join(packages, path)),
        entryNames: '[name]',
        outdir: join(conclave, 'program'),
        format: 'esm',
        splitting: true,
        packages: 'external',
        plugins: [containedModules, originalUrls(join(conclave, 'program'))],
      },
      {
        entryPoints: [join(packages, 'cli/dist/run.js')],
        outfile: join(conclave, 'program', 'daily.cjs'),
        ...commonJs,
        minify: true,
        keepNames: true,
        // A cached script has no `import`, so it loads the other packages with `require`.
        supported: { 'dynamic-import': false },
        // No daily command reaches the code that uses the rest of `import.meta`.
        logOverride: { 'empty-import-meta': 'silent' },
        plugins: [containedModules, onlyDailyPackages, originalUrls(join(conclave, 'program'))],
      },
    ],
  ],
])

/** The dashboard, as the gateway serves it. Browsers of the last two years can run it. */
const PAGE = {
  entryPoints: [join(packages, 'dashboard', 'src', 'main.tsx')],
  outdir: join(packages, 'gateway', 'dist', 'page'),
  entryNames: 'page',
  bundle: true,
  minify: true,
  format: 'esm',
  target: ['chrome123', 'firefox126', 'safari17.5'],
  jsx: 'automatic',
  jsxImportSource: 'preact',
  logLevel: 'warning',
}

/** Node.js 20 and 22 define these symbols only in their main context, so a sandbox such as Vitest's `vmThreads` lacks them. */
const DISPOSE_SYMBOLS =
  "Symbol.dispose ??= Symbol.for('nodejs.dispose'); Symbol.asyncDispose ??= Symbol.for('nodejs.asyncDispose');"

/** Builds `dist/bundle.js` of a package, which imports the other packages. */
function libraryBuild(name) {
  const dist = join(packages, name, 'dist')
  return {
    entryPoints: { bundle: join(dist, 'index.js'), ...furtherEntries(name) },
    outdir: dist,
    chunkNames: 'bundle.[hash]',
    splitting: SPLIT_LIBRARIES.includes(name),
    format: 'esm',
    packages: 'external',
    sourcemap: true,
    sourcesContent: false,
    banner: { js: DISPOSE_SYMBOLS },
    plugins: [containedModules, originalUrls(dist)],
  }
}

/** Lets esbuild drop the modules of a package whose exports the thread does not use. */
export const withoutSideEffects = {
  name: 'without-side-effects',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^\./ }, ({ path, resolveDir }) => ({
      path: join(resolveDir, path),
      sideEffects: false,
    })),
}

/** These threads need little of `cluster`, and start faster without its chunks. */
function threadBuilds() {
  const [library, dist] = [libraryBuild('cluster'), join(packages, 'cluster', 'dist')]
  return [
    { ...library, entryPoints: { 'bundle-task-thread': join(dist, 'run', 'task-thread.js') } },
    // The watchdog is one file, because a deployment may have removed all files before the first block.
    {
      ...library,
      entryPoints: {
        'bundle-watchdog-thread': join(dist, 'node', 'handlers', 'watchdog', 'watchdog-thread.js'),
      },
      splitting: false,
      // A banner would displace 'use strict', and a thread is no sandbox.
      banner: {},
      // `require` loads TLS only at that block, which saves an idle worker 3 MB.
      format: 'cjs',
      outExtension: { '.js': '.cjs' },
      // The modules that use `import.meta` are dropped as unused.
      logOverride: { 'empty-import-meta': 'silent' },
      alias: modules,
      minify: true,
      keepNames: true,
      lineLimit: 200,
      plugins: [withoutSideEffects],
    },
  ]
}

function furtherEntries(name) {
  if (name === 'cluster')
    return { 'bundle-node-thread': join(packages, 'cluster', 'dist', 'node', 'node-thread.js') }
  if (name === 'supervisor')
    return { 'bundle-proxy-thread': join(packages, name, 'dist', 'proxy', 'proxy-thread.js') }
  const [topics, folder] =
    name === 'conclave'
      ? [
          readdirSync(join(conclave, '..', 'src', 'entries')).map(file => basename(file, '.ts')),
          join(conclave, 'entries'),
        ]
      : [
          Object.values(manifestOf(name).exports).flatMap(
            entry => /bundle-(\w+)/.exec(entry.default)?.[1] ?? [],
          ),
          join(packages, name, 'dist'),
        ]
  return Object.fromEntries(topics.map(topic => [`bundle-${topic}`, join(folder, `${topic}.js`)]))
}

/**
 * Makes `import.meta.url` the URL of the original module, because some modules find other files beside them. `folder` is
 * that of the bundle.
 */
function originalUrls(folder) {
  const setup = ({ onLoad }) =>
    onLoad({ filter: /[\\/]dist[\\/].*\.js$/ }, ({ path }) => {
      const code = readFileSync(path, 'utf8')
      if (!code.includes('import.meta.url')) return undefined
      // Without `String`, webpack would take the original module for an asset, which the installed package lacks.
      const url = `new URL('${relative(folder, path).replaceAll(sep, '/')}', String(import.meta.url)).href`
      // A package is resolved from the bundle itself, because `assemble.mjs` makes its name relative to the bundle.
      return { contents: code.replaceAll(/import\.meta\.url(?!\)(\.resolve)?\(['"]@)/g, url), loader: 'js' }
    })
  return { name: 'original-urls', setup }
}

/** Does nothing before the first build. Leaves unchanged files alone, because programs may be running. */
export default async function bundle() {
  const libraries = [...WORKSPACES.map(libraryBuild), ...threadBuilds()]
  const entries = [...PROGRAMS.values(), libraries]
    .flat()
    .flatMap(({ entryPoints }) => Object.values(entryPoints))
  if (!entries.every(entry => existsSync(entry))) return
  const outputs = await buildAll(libraries)
  for (const name of SPLIT_LIBRARIES) removeOthers(join(packages, name, 'dist'), outputs, 'bundle')
  for (const [folder, builds] of PROGRAMS) {
    removeOthers(folder, await buildAll(builds))
  }
  await build(PAGE)
  copyFileSync(join(packages, 'dashboard', 'page.html'), join(PAGE.outdir, 'page.html'))
}

/** Removes the files of earlier builds, which would still run. Only names that begin with `prefix` count. */
function removeOthers(folder, outputs, prefix = '') {
  const current = new Set(outputs.map(({ path }) => path))
  for (const name of readdirSync(folder)) {
    if (name.startsWith(prefix) && !current.has(join(folder, name))) rmSync(join(folder, name))
  }
}

/** Writes what has changed, and returns all outputs. */
async function buildAll(builds) {
  const results = await Promise.all(builds.map(options => build({ ...shared, ...options })))
  const outputs = results.flatMap(({ outputFiles }) => outputFiles)
  for (const { path, contents } of outputs) {
    mkdirSync(dirname(path), { recursive: true })
    if (!existsSync(path) || !readFileSync(path).equals(contents)) writeFileSync(path, contents)
  }
  return outputs
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await bundle()
