import type { Debugger, Session } from 'node:inspector'
import { MAX_RECORD_BYTES } from './code-record.ts'

export type Script = Pick<Debugger.ScriptParsedEventDataType, 'url' | 'scriptId' | 'isModule' | 'length'>

/** Where `closureVariable` passes values to and from the inspector. */
const SLOT = 'conclave.inspected'

/**
 * Only the inspector lists the modules of a thread, with the text that a loader has compiled them to. It must watch while they load,
 * because it forgets a CommonJS module without functions. A session on its own thread answers at once.
 */
export class ScriptWatch {
  readonly scripts: Script[] = []
  readonly #session: Session

  private constructor(session: Session) {
    this.#session = session
    session.connect()
    // `enable` reports the scripts so far. A task module may import them too, as it does with Conclave's own.
    session.on('Debugger.scriptParsed', ({ params: { url, scriptId, isModule, length } }) => {
      if (/^(file|data):/.test(url)) this.scripts.push({ url, scriptId, isModule, length })
    })
    // The cache keeps the text of scripts that the garbage collector has taken.
    session.post('Debugger.enable', { maxScriptsCacheSize: MAX_RECORD_BYTES })
    session.post('Debugger.setSkipAllPauses', { skip: true })
  }

  /** Resolves to `undefined` if this process has no inspector. */
  static async open(): Promise<ScriptWatch | undefined> {
    try {
      return new ScriptWatch(new (await import('node:inspector')).Session())
    } catch {
      return undefined
    }
  }

  textOf({ scriptId }: Script): string | undefined {
    return this.#ask<{ scriptSource: string }>('Debugger.getScriptSource', { scriptId })?.scriptSource
  }

  /** Returns a variable of the function that has created `closure`. */
  closureVariable(closure: unknown, name: string): unknown {
    const [globals, key] = [globalThis as Record<symbol, unknown>, Symbol.for(SLOT)]
    const slot = `globalThis[Symbol.for('${SLOT}')]`
    type Remote = { objectId?: string }
    type Members = Record<'result' | 'internalProperties', { name: string; value?: Remote }[] | undefined>
    globals[key] = closure
    let remote = this.#ask<{ result: Remote }>('Runtime.evaluate', { expression: slot })?.result
    globals[key] = undefined
    for (const step of ['[[Scopes]]', '0', name]) {
      const members = this.#ask<Members>('Runtime.getProperties', { ...remote, ownProperties: true })
      const all = [...(members?.result ?? []), ...(members?.internalProperties ?? [])]
      remote = all.find(member => member.name === step)?.value
    }
    this.#ask('Runtime.callFunctionOn', { ...remote, functionDeclaration: `function () { ${slot} = this }` })
    const value = globals[key]
    delete globals[key]
    return value
  }

  close(): void {
    this.#session.disconnect()
  }

  #ask<Answer>(method: string, params: object): Answer | undefined {
    let answer: Answer | undefined
    this.#session.post(method, params, (error, result) => {
      if (error === null) answer = result as Answer
    })
    return answer
  }
}
