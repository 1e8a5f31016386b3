import { renameSync, symlinkSync } from 'node:fs'
import { onTestFinished, vi } from 'vitest'
import { ask, useScenes } from './scene.ts'

/** Like `useScenes`, for agents that run releases behind a link. The links first name `v1`. */
export function useLinkedHosts() {
  const open = useScenes()
  return (files: Record<string, string>, hosts: readonly string[] = ['a']) => openHosts(open, files, hosts)
}

/** Each host has its own link, in a folder of its own. */
async function openHosts(
  open: ReturnType<typeof useScenes>,
  files: Record<string, string>,
  hosts: readonly string[],
) {
  const scene = await open(
    Object.fromEntries([...Object.entries(files), ...hosts.map(host => [`${host}/.keep`, ''])]),
  )
  vi.stubEnv('XDG_DATA_HOME', scene.path('data'))
  onTestFinished(() => void vi.unstubAllEnvs())
  const link = (release: string, onHosts = hosts): void => {
    for (const host of onHosts) {
      symlinkSync(scene.path(release), scene.path(`${host}/next`))
      renameSync(scene.path(`${host}/next`), scene.path(`${host}/current`))
    }
  }
  link('v1')
  return {
    ...scene,
    link,
    up: (words: string | readonly string[], host = 'a') =>
      scene.conclave(['up', '--name', 'web', ...(typeof words === 'string' ? words.split(' ') : words)], {
        cwd: `${host}/current`,
      }),
    async restart(words = '--trial 0') {
      const command = scene.conclave(`restart --name web ${words}`)
      return { code: (await command.ended).code, text: command.stderr }
    },
    answers: async () => Promise.all((await scene.copies()).map(({ port }) => ask(port))),
    problem: async () => (await scene.cluster.status()).programs![0]!.problem,
  }
}
