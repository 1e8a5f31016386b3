import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { hostname } from 'node:os'
import { dirname, join } from 'node:path'
import { isHubUrl, parseHubUrl } from '@conclave/client'
import { codeOf, messageOf } from '@conclave/core'
import { stateFolder, writeStateFile } from '@conclave/supervisor'
import type { CommandAgentOptions } from './agent-options.ts'
import { decodeSavedPlan, encodeSavedPlan, type SavedPlan } from './saved-plan.ts'

/** The saved plan of one program on this host. Its name has a hash of the credentials, so no other credentials find it. */
export class PlanFile {
  readonly #path: string
  readonly #prefix: string
  readonly #warn: (message: string) => void
  #written: string | undefined
  #isFailing = false

  constructor(options: CommandAgentOptions, warn: (message: string) => void) {
    const { cluster = 'default', name, command } = options
    // Several machines may share a home folder.
    this.#prefix = `${hashOf([cluster, name ?? command, hostname()])}-`
    this.#path = join(stateFolder(), `${this.#prefix}${hashOf(credentialsOf(options))}.plan`)
    this.#warn = warn
  }

  /** Returns the plan, or why there is none. */
  read(): SavedPlan | string {
    let plan: SavedPlan | string
    try {
      plan = decodeSavedPlan(readFileSync(this.#path))
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return this.#explainAbsence()
      plan = messageOf(error)
    }
    return typeof plan === 'string' ? `the saved plan ${this.#path} is unreadable: ${plan}` : plan
  }

  /** Writes only changes. After a failure it removes the old plan, which could start a program that has been stopped since. */
  save(plan: SavedPlan): void {
    const text = encodeSavedPlan(plan)
    if (text === this.#written) return
    try {
      writeStateFile(this.#path, text)
      this.#written = text
      this.#isFailing = false
    } catch (error) {
      if (this.#isFailing) return
      this.#isFailing = true
      this.#warn(`the agent cannot save its plan for an offline start: ${messageOf(error)}`)
      this.remove()
    }
  }

  remove(): void {
    this.#written = undefined
    try {
      rmSync(this.#path)
    } catch (error) {
      if (codeOf(error) !== 'ENOENT' && codeOf(error) !== 'ENOTDIR')
        this.#warn(`the agent cannot delete its outdated plan ${this.#path}: ${messageOf(error)}`)
    }
  }

  #explainAbsence(): string {
    const folder = dirname(this.#path)
    try {
      if (readdirSync(folder).some(name => name.startsWith(this.#prefix) && name.endsWith('.plan')))
        return 'its saved plan belongs to other credentials or servers'
    } catch {
      // No agent has run here yet.
    }
    return `it has not saved a plan in ${folder} yet`
  }
}

/** A hub's secret identifies its cluster, so the URL may gain addresses and keys. */
function credentialsOf({ connect, env, auth, sasl }: CommandAgentOptions): unknown {
  if (!isHubUrl(connect))
    return [typeof connect === 'string' ? connect : env?.['CONCLAVE_CONNECT'], auth, sasl]
  const { name, secret } = parseHubUrl(connect)
  return [name, secret, auth, sasl]
}

function hashOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 16)
}
