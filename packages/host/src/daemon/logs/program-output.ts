import type { Agent, AgentSettings } from '@conclave/cluster'
import { nodeClock } from '@conclave/core'
import { formatLines, pathsOf, withTimestamps, type LogSettings } from './log-settings.ts'
import type { LogWriter } from './log-writer.ts'
import { OutputMemory } from './output-memory.ts'
import { savedFilesOf } from './saved-logs.ts'

export interface OutputParts {
  readonly writer: LogWriter
  /** The agent's own log. Set for a detached agent. */
  readonly log: string | undefined
  /** Called for each chunk of the replicas' output. */
  readonly onOutput: ((bytes: number) => void) | undefined
}

/** Copies the output of one program into the agent's memory, its saved log, and the files that its app names. */
export class ProgramOutput {
  readonly memory: OutputMemory
  readonly #name: string
  readonly #parts: OutputParts
  readonly #saved: ReturnType<typeof savedFilesOf> | undefined
  #settings: LogSettings = {}
  #appFolder: string | undefined

  constructor(name: string, parts: OutputParts) {
    const { writer, log } = parts
    this.#name = name
    this.#parts = parts
    this.memory = new OutputMemory(name)
    if (log === undefined) return
    const { output } = (this.#saved = savedFilesOf(log, name))
    this.memory.followers.add(text =>
      writer.append(output, withTimestamps(text, this.#settings.dateFormat, new Date(nodeClock.wallMs()))),
    )
  }

  /** Applies to all further lines. */
  configure(settings: LogSettings = {}, appFolder?: string): void {
    this.#settings = settings
    this.#appFolder = appFolder
  }

  /** The option for the program's agent. */
  readonly tap: NonNullable<AgentSettings['tapOutput']> = ({ place, pid, isLastGood }) => {
    const keep = this.memory.onStart(place, pid, nodeClock.wallMs(), isLastGood)
    const { writer, onOutput } = this.#parts
    // The files exist before the first line, so that `tail -f` and logrotate find them.
    for (const isError of [false, true])
      for (const path of pathsOf(this.#settings, { place, isError }))
        writer.append({ path, appFolder: this.#appFolder }, '')
    return (labelled, { plain, isError }) => {
      keep(labelled)
      onOutput?.(labelled.length)
      const lines = { name: this.#name, place, isError, text: plain }
      const paths = pathsOf(this.#settings, lines)
      if (paths.length === 0) return
      const text = formatLines(this.#settings, lines, new Date(nodeClock.wallMs()))
      for (const path of paths) writer.append({ path, appFolder: this.#appFolder }, text)
    }
  }

  /** Notes the crashes of the replicas. */
  watch(agent: Agent): void {
    agent.on('exited', ({ place, pid, problem }) => {
      const crash = this.memory.onExit(place, pid, problem, nodeClock.wallMs())
      if (crash !== undefined && this.#saved !== undefined)
        this.#parts.writer.append(this.#saved.crashes, crash)
    })
  }
}
