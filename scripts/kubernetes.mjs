// Builds the images, and follows the guide of Kubernetes on three real nodes: `npm run test:kubernetes`. It needs root on Debian,
// and micromamba. Files go to `.cache/kubernetes`. `--reuse-images` skips the builds, and further arguments go to vitest.

import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { folderOf, provide } from './programs.mjs'
import { root } from './workspaces.mjs'

const PROGRAMS = ['kubernetes', 'kubelet', 'containers', 'nftables']
/** Whatever runs in these namespaces ends with its first process, and leaves no mount behind. */
const PRIVATE = ['--mount', '--pid', '--mount-proc', '--fork', '--kill-child']

const cache = join(root, '.cache/kubernetes')
const rig = join(root, 'test/deploy/kubernetes')
const env = {
  ...process.env,
  PATH: [...PROGRAMS.map(name => join(folderOf(name), 'run')), process.env.PATH, '/usr/sbin'].join(':'),
  DEBOOTSTRAP_DIR: join(folderOf('containers'), 'usr/share/debootstrap'),
  ARCHIVES: join(cache, 'archives'),
}

if (process.getuid?.() !== 0) {
  console.error('This test needs root on Linux, because it runs containers.')
  process.exit(2)
}
if (![...PROGRAMS, 'node-26'].every(name => provide(name))) process.exit(2)
const args = process.argv.slice(2).filter(arg => arg !== '--reuse-images')
if (!process.argv.includes('--reuse-images')) buildImages()
const vitest = ['node_modules/vitest/vitest.mjs', 'run', '--config', join(rig, 'vitest.config.ts'), ...args]
run('unshare', [...PRIVATE, '--net', process.execPath, ...vitest])

function run(command, commandArgs, cwd = root) {
  const { status } = spawnSync(command, commandArgs, { cwd, env, stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}

function buildImages() {
  const images = (cwd, ...rest) =>
    run('nice', ['unshare', ...PRIVATE, join(rig, 'images.sh'), cache, ...rest], cwd)
  const [hub, shop] = ['hub', 'shop'].map(name => join(cache, name))
  for (const folder of [hub, shop]) {
    rmSync(folder, { recursive: true, force: true })
    mkdirSync(folder, { recursive: true })
  }
  if (!existsSync(join(env.ARCHIVES, 'node-26-slim.tar'))) images(root, 'base', folderOf('node-26'))

  const pack = [process.execPath, join(root, 'scripts/pack.mjs'), '--no-jars', hub]
  execFileSync('nice', pack, { stdio: 'inherit' })
  cpSync(hub, shop, { recursive: true })
  images(hub, 'build', 'registry.example.com/hub:1', '--file', join(root, 'deploy/hub/Dockerfile'), '.')

  const [app] = /^\/\/ app\.ts\n.*?(?=^```)/ms.exec(
    readFileSync(join(root, 'docs/guides/own-service.md'), 'utf8'),
  )
  const dependencies = { fastify: '5.12.10', tsx: '4.23.18', zod: '4.7.4' }
  writeFileSync(join(shop, 'app.ts'), app)
  writeFileSync(join(shop, 'package.json'), JSON.stringify({ type: 'module', dependencies }))
  for (const name of ['Dockerfile', '.dockerignore']) cpSync(join(root, 'deploy', name), join(shop, name))
  images(shop, 'build', 'registry.example.com/shop:1', '.')
}
