import { Console } from 'node:console'
import { Writable } from 'node:stream'
import { codeOf, consoleLogger, limitLogger, nodeClock, type Logger } from '@conclave/core'

/** With the value `json`, a command and its nodes write one object per line to standard error. */
export const LOG_FORMAT_VARIABLE = 'CONCLAVE_LOG_FORMAT'

export function logsJson(): boolean {
  return process.env[LOG_FORMAT_VARIABLE] === 'json'
}

/** Writes entries from the level `info` on. Omits warnings that repeat too often. */
export function jsonLogger(): Logger {
  return limitLogger(consoleLogger('info'), nodeClock)
}

/** The `taskOutput` option of a node, according to the environment. */
export function taskOutput(): 'print' | 'log' {
  return logsJson() ? 'log' : 'print'
}

/** Logs the text that would stand between the entries: warnings of Node.js, and the `console` of users' modules. */
export function logStrayOutput(): void {
  const logger = consoleLogger()
  process.removeAllListeners('warning').on('warning', warning => {
    logger.log('warn', warning.message, { name: warning.name, code: codeOf(warning) })
  })
  const toLog = (stream: string): Writable =>
    new Writable({
      write(chunk: Buffer, _encoding, done) {
        logger.log('info', chunk.toString().replace(/\n$/, ''), { stream })
        done()
      },
    })
  globalThis.console = new Console(toLog('stdout'), toLog('stderr'))
}
