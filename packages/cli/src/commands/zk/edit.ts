import { BadVersionError, type Stat } from '@conclave/client'
import { ConclaveError, UsageError } from '@conclave/core'
import { baseName } from '@conclave/protocol'
import { Draft } from '../../input/draft.ts'
import { say } from '../../terminal/output.ts'
import { checkPath } from '../../input/znode-path.ts'
import { operation, type Operation } from './operation.ts'
import { asText } from './text.ts'

/** The operation that opens an editor. */
export const editOperation: Operation = operation({
  name: 'edit',
  description: "edit a znode's data in $VISUAL or $EDITOR; saves only if nobody else has changed it",
  args: '<path>',
  writes: true,
  async run({ zk, signal, lendTerminal }, [path = '']) {
    const { data, stat } = await zk.getData(checkPath(path), { signal })
    const text = data === null ? '' : asText(data)
    if (text === undefined || text.includes('\0'))
      throw new UsageError(`the data of ${path} are no text, so an editor would damage them`)
    const draft = await Draft.create(baseName(path) || 'root')
    let stored: Stat | null = null
    try {
      // The reader of the draft drops a byte order mark, but here the mark is part of the data.
      const mark = text.startsWith('\uFEFF') ? '\uFEFF' : ''
      const edited = mark + withoutAddedLineEnd(text, await lendTerminal(() => draft.edit(text)))
      if (edited !== text) stored = await zk.setData(path, edited, { expectedVersion: stat.version, signal })
    } catch (error) {
      if (draft.isChanged) say(`Your text is in ${draft.file}.`)
      else await draft.remove()
      throw error instanceof BadVersionError ? changedMeanwhile(path, error) : error
    }
    await draft.remove()
    const outcome = stored === null ? 'Nothing has changed.' : `${path} has version ${stored.version} now.`
    return { value: { path, stat: stored }, text: outcome }
  },
})

/** Most editors add a trailing newline, but a program may compare the data exactly. */
function withoutAddedLineEnd(before: string, after: string): string {
  return before.endsWith('\n') ? after : after.replace(/\r?\n$/, '')
}

function changedMeanwhile(path: string, cause: BadVersionError): ConclaveError {
  const { code, outcome } = cause
  const message = `somebody else has changed ${path} meanwhile, so nothing was stored`
  return new ConclaveError(message, { code, outcome, cause })
}
