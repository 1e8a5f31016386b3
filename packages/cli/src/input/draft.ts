import { spawn } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { ConclaveError, forShell, messageOf } from '@conclave/core'
import { readTextFile } from '@conclave/host/base/text-file'

/** File systems take 255 bytes. */
const MAX_NAME_CHARS = 60

/** A text that the user changes in an editor. Other users cannot read its file. */
export class Draft {
  readonly file: string
  #isChanged = false

  private constructor(file: string) {
    this.file = file
  }

  /** `name` is the name of the file that the editor shows. */
  static async create(name: string): Promise<Draft> {
    // The end of the name tells the editor the kind of text.
    const harmless = name.replace(/[^\p{L}\p{N}.-]/gu, '_').slice(-MAX_NAME_CHARS)
    return new Draft(join(await mkdtemp(join(tmpdir(), 'conclave-')), harmless))
  }

  /** Whether the user has changed the text, so that it must not be lost. */
  get isChanged(): boolean {
    return this.#isChanged
  }

  /** Opens the editor with the text below the notes. Returns the text without notes. */
  async edit(text: string, notes: readonly string[] = []): Promise<string> {
    const header = notes.flatMap(note => note.split('\n')).map(line => `# ${line}\n`)
    await writeFile(this.file, `${header.join('')}${text}`, { mode: 0o600 })
    await runEditor(this.file)
    const content = this.#read()
    // Without notes, leading lines with `#` belong to the text.
    const edited = notes.length === 0 ? content : content.replace(/^(?:#.*(?:\r?\n|$))*/, '')
    this.#isChanged ||= edited !== text
    return edited
  }

  #read(): string {
    try {
      return readTextFile(this.file)
    } catch (error) {
      // The editor has saved something that is no valid text. The user can still rescue it.
      this.#isChanged = true
      throw error
    }
  }

  async remove(): Promise<void> {
    await rm(dirname(this.file), { recursive: true })
  }
}

/** Users can set an editor with arguments, such as `code --wait`. */
async function runEditor(file: string): Promise<void> {
  const editor = process.env['VISUAL'] || process.env['EDITOR'] || 'vi'
  // On Windows the shell is cmd, which knows only double quotes.
  const argument = process.platform === 'win32' ? `"${file}"` : forShell(file)
  // The editor handles Ctrl-C as an ordinary key.
  const ignore = (): void => {}
  process.on('SIGINT', ignore)
  try {
    const problem = await new Promise<string | undefined>(resolve => {
      const child = spawn(`${editor} ${argument}`, { shell: true, stdio: 'inherit' })
      child.once('error', error => resolve(messageOf(error)))
      child.once('close', (code, signal) => {
        resolve(code === 0 ? undefined : `it has ended with ${signal ?? `exit code ${code}`}`)
      })
    })
    if (problem === undefined) return
    throw new ConclaveError(`the editor '${editor}' has failed: ${problem}: set EDITOR to another one`, {
      code: 'EDITOR',
    })
  } finally {
    process.off('SIGINT', ignore)
  }
}
