// Asks the programs of a built checkout what they offer, and prints the answers. Each answer begins with a line
// `\0<topic>`. The probe runs in a process of its own, because it takes over the command line of the checkout.
//
//   node probe.mjs CHECKOUT EMPTY_FOLDER

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

const [checkout, folder] = process.argv.slice(2)
const bin = join(checkout, 'packages', 'conclave', 'bin', 'conclave.js')
const require = createRequire(bin)
const load = name => import(pathToFileURL(require.resolve(name)))
const write = text => new Promise(resolve => process.stdout.write(text, resolve))
const answer = (topic, text = '') => write(`\0${topic}\n${text}`)

const TOKEN = 'a-token-that-only-this-probe-uses'

async function get(url, headers = {}) {
  const response = await fetch(url, { headers })
  if (!response.ok) throw new Error(`${url} answers with status ${response.status}`)
  return response.text()
}

async function probeServers() {
  const conclave = await load('conclave')
  const server = await conclave.EmbeddedServer.start({ dataDir: folder, port: 0, admin: { port: 0 } })
  const admin = `http://127.0.0.1:${server.adminEndpoint.port}`
  await answer('metrics server', await get(`${admin}/metrics`))
  await answer('monitor', await get(`${admin}/commands/monitor`))
  await answer('admin', await get(`${admin}/commands`))
  if (conclave.startGateway !== undefined) {
    const cluster = await conclave.connectCluster({ connect: `127.0.0.1:${server.endpoint.port}` })
    // The routes for controls and lessons exist only with these options. Nothing calls them here.
    const gateway = await conclave.startGateway(cluster, {
      controls: {},
      lessons: {},
      tokens: { read: TOKEN },
    })
    const api = `http://127.0.0.1:${gateway.endpoint.port}/api/v1`
    const headers = { Authorization: `Bearer ${TOKEN}` }
    await answer('openapi', await get(`${api}/openapi.json`, headers))
    await answer('metrics gateway', await get(`${api}/metrics`, headers))
    await gateway.close()
    await cluster.close()
  }
  await server.close()
}

function describe(command) {
  return {
    name: command.name(),
    aliases: command.aliases(),
    arguments: command.registeredArguments.map(({ required, variadic, argChoices }) => ({
      required,
      variadic,
      argChoices,
    })),
    options: command.options.map(({ short, long, envVar, required, optional, mandatory, argChoices }) => ({
      names: [short, long, envVar].filter(name => name !== undefined),
      value: required ? 'required' : optional ? 'optional' : 'none',
      mandatory,
      argChoices,
    })),
    // Commander has no public way to tell whether a group of commands also runs alone.
    hasAction: Boolean(command['_actionHandler']),
    commands: command.commands.map(describe),
  }
}

function wordsBelow(command, words = []) {
  return command.commands.flatMap(each => {
    const own = [...words, each.name()]
    return [own, ...wordsBelow(each, own)]
  })
}

async function probeSchemas(program, parse) {
  if (!program.commands.some(command => command.name() === 'schema')) return
  for (const words of wordsBelow(program)) {
    await answer(`json ${words.join(' ')}`)
    await parse.call(program, ['schema', ...words], { from: 'user' }).catch(error => {
      // The command has no `--json`.
      if (error.code !== 'USAGE') throw error
    })
  }
}

await probeServers()
const { Command } = require('commander')
const { parseAsync } = Command.prototype
Command.prototype.parseAsync = async function () {
  await answer('commands', JSON.stringify(describe(this)))
  process.stdout.setMaxListeners(0)
  await probeSchemas(this, parseAsync)
}
await import(pathToFileURL(bin))
