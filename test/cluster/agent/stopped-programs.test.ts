import { expect, test } from 'vitest'
import { printed, Stage } from '../../support/stage.ts'

async function said(stage: Stage, line: string): Promise<string> {
  const command = stage.conclave(line)
  expect((await command.ended).code, command.stderr).toBe(0)
  return command.stderr
}

/** Leaves `web` stopped, with neither an agent nor a target. */
async function stopWeb(stage: Stage): Promise<void> {
  await stage.hub()
  const up = stage.conclave('up --name web -n 1 -- sleep 600')
  await printed(up, 'Ctrl-C ends it')
  await said(stage, 'stop web')
  await up.terminate()
}

test('stopped program - a restore warns of it, and stops it only if asked', async () => {
  await using saved = new Stage()
  await stopWeb(saved)
  const [file, warning] = [saved.path('backup'), 'web was stopped at the backup']
  await said(saved, `backup ${file}`)
  expect(await said(saved, `restore ${file} --force`)).not.toContain(warning)

  await using stage = new Stage()
  expect((await stage.hub(`--restore ${file}`)).stderr).toMatch(/were stopped at the backup.*web/)
  const cluster = await stage.connect()
  await cluster.scale(1, { name: 'web' })
  const isStopped = async (): Promise<boolean> => (await cluster.status()).programs[0].isStopped === true
  expect(await said(stage, `restore ${file} --dry-run`)).toContain(warning)
  expect(await said(stage, `restore ${file} --force`)).toContain(warning)
  expect(await isStopped()).toBe(false)
  expect(await said(stage, `restore ${file} --force --keep-stopped`)).not.toContain(warning)
  expect(await isStopped()).toBe(true)
})
