import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { onTestFinished } from 'vitest'

/** Creates a git repository that ignores `.cache`, inside a folder that is no repository. */
export function temporaryRepository() {
  const parent = mkdtempSync(join(tmpdir(), 'conclave-repository-'))
  onTestFinished(() => rmSync(parent, { recursive: true }))
  const folder = join(parent, 'clone')
  const settings = ['user.name=test', 'user.email=test@example.com', 'commit.gpgSign=false']
  const git = (...words) =>
    execFileSync('git', [...settings.flatMap(setting => ['-c', setting]), ...words], {
      cwd: folder,
      stdio: 'pipe',
    })
  const write = (files: Record<string, string>) => {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true })
      writeFileSync(join(folder, path), text)
    }
  }
  const commit = files => {
    write(files)
    git('add', '--all')
    git('commit', '--message=change')
  }
  write({ '.gitignore': '.cache\nnode_modules\n' })
  git('init')
  return { folder, git, write, commit }
}
