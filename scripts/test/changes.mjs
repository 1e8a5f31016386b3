// Asks git which paths have changed. Outside a repository, every list is empty.

import { spawnSync } from 'node:child_process'
import { root } from '../workspaces.mjs'

const LATEST_COMMITS = 100
const NAMES = ['-z', '--name-only', '--no-renames', '--relative']

function git(cwd, ...words) {
  const { status, stdout } = spawnSync('git', words, { cwd, encoding: 'utf8', maxBuffer: 64 << 20 })
  return status === 0 ? stdout : ''
}

const pathsIn = text => text.split('\0').filter(path => path !== '')

export const isCommit = revision => git(root, 'rev-parse', '--verify', `${revision}^{commit}`) !== ''
export const upstreamBase = () => git(root, 'merge-base', 'HEAD', '@{upstream}').trim() || 'HEAD'
export const projectFiles = (cwd = root) => pathsIn(git(cwd, 'ls-files', '-zco', '--exclude-standard'))

/** Includes uncommitted changes, and deleted files. */
export function changedSince(revision, cwd = root) {
  const untracked = git(cwd, 'ls-files', '-zo', '--exclude-standard')
  return pathsIn(git(cwd, 'diff', ...NAMES, revision, '--') + untracked)
}

/** Returns the uncommitted paths, and then those of each commit, newest first. A commit without a parent says nothing. */
export function latestChanges(cwd = root) {
  const flags = [`-${LATEST_COMMITS}`, '--min-parents=1', '--no-merges', '--no-show-signature']
  const commits = git(cwd, 'log', ...flags, '--format=%x01', ...NAMES).split('\x01\0\n')
  return [changedSince('HEAD', cwd), ...commits.map(pathsIn)].filter(paths => paths.length > 0)
}
