import { readFileSync } from 'node:fs'
import { eventually } from '@conclave/testing'
import { start } from './command.ts'

/** The arguments of the first `conclave services serve` in a guide, with free ports. */
export function argumentsIn(guide: string): string[] {
  const text = readFileSync(new URL(`../../../docs/guides/${guide}.md`, import.meta.url), 'utf8')
  return /^conclave services serve (.*)/m.exec(text)![1]!.replaceAll(/\d+/g, '0').split(' ')
}

/** Runs the command of the guide for Java and Python, with further arguments. */
export async function serving(url: string, ...more: string[]) {
  const command = start(['services', 'serve', ...argumentsIn('java-and-python'), ...more], {
    CONCLAVE_CONNECT: url,
  })
  const addressOf = async (what: string) => {
    const find = () =>
      new RegExp(`^${what} (?:is|finds its targets) at \\D*([\\d.:]+)\\D`, 'm').exec(command.stderr)?.[1]
    await eventually(() => !command.isRunning || find())
    return find() ?? Promise.reject(new Error(command.stderr))
  }
  const address = await addressOf('ZooKeeper')
  const [host, port] = address.split(':')
  return Object.assign(command, { address, endpoint: { host: host!, port: Number(port) }, addressOf })
}
