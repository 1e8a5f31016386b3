import { stat } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'

/** Resolves to a string that changes when somebody writes, replaces or removes a file in which the SDK looks for credentials. */
export async function stampOfCredentialFiles(env: NodeJS.ProcessEnv): Promise<string> {
  const paths = [
    env['AWS_SHARED_CREDENTIALS_FILE'] || '~/.aws/credentials',
    env['AWS_CONFIG_FILE'] || '~/.aws/config',
  ]
  return (await Promise.all(paths.map(stampOf))).join()
}

async function stampOf(path: string): Promise<string> {
  try {
    const { ino, size, ctimeNs } = await stat(path.startsWith('~/') ? join(homedir(), path.slice(2)) : path, {
      bigint: true,
    })
    return `${ino} ${size} ${ctimeNs}`
  } catch {
    return ''
  }
}
