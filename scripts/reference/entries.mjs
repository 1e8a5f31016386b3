// Describes each entry point with TypeDoc. `scripts/reference.mjs` runs a copy of this file beside the installed tools.

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { Application, Comment, CommentTag, Converter, ReflectionKind, TSConfigReader } from 'typedoc'
import { MarkdownTheme, MarkdownThemeContext } from 'typedoc-plugin-markdown'
import { layOut } from './layout.mjs'

/** TypeDoc describes a name in the first entry point that exports it, and links to it from the others. */
const FIRST = ['cluster', 'client', 'recipes', 'discovery', 'server', 'core']

const OPTIONS = {
  plugin: ['typedoc-plugin-markdown'],
  theme: 'compact',
  router: 'module',
  readme: 'none',
  logLevel: 'Error',
  disableSources: true,
  excludeExternals: true,
  externalPattern: ['typescript', '@types', 'undici-types'].map(name => `**/node_modules/${name}/**`),
  excludeInternal: true,
  groupOrder: ['Functions', 'Classes', 'Interfaces', 'Type Aliases', 'Variables', 'Errors', '*'],
  sort: ['kind', 'static-first', 'alphabetical'],
  hidePageHeader: true,
  hideBreadcrumbs: true,
  expandParameters: true,
  expandObjects: true,
  interfacePropertiesFormat: 'table',
  classPropertiesFormat: 'table',
  typeAliasPropertiesFormat: 'table',
  typeDeclarationFormat: 'table',
  tableColumnSettings: {
    hideDefaults: true,
    hideInherited: true,
    hideModifiers: true,
    hideOverrides: true,
    hideSources: true,
  },
}

/** A signature shows its parameters and its result, and each class lists its inherited members. */
const OMITTED_PARTS = ['parametersList', 'typeParametersList', 'signatureReturns', 'inheritance', 'hierarchy']

class CompactTheme extends MarkdownTheme {
  getRenderContext(page) {
    const context = new MarkdownThemeContext(this, page, this.application.options)
    for (const part of OMITTED_PARTS) context.partials[part] = () => ''
    return context
  }
}

/** Returns the text of each page by its file name. TypeDoc writes into `scratch`. */
export async function entryPages(root, scratch) {
  const all = readdirSync(join(root, 'packages/conclave/src/entries')).map(file => basename(file, '.ts'))
  const topics = [...new Set([...FIRST, ...all])]
  const entryPoints = topics.map(topic => join(root, `packages/conclave/dist/entries/${topic}.d.ts`))
  const tsconfig = `${scratch}.tsconfig.json`
  const compilerOptions = {
    composite: false,
    customConditions: [],
    typeRoots: [join(root, 'node_modules/@types')],
  }
  writeFileSync(
    tsconfig,
    JSON.stringify({ extends: join(root, 'tsconfig.base.json'), compilerOptions, files: entryPoints }),
  )

  const application = await Application.bootstrapWithPlugins(
    { ...OPTIONS, entryPoints, tsconfig, out: scratch },
    // Without this reader, TypeDoc ignores `tsconfig`. It then knows neither the types of Node.js nor `Symbol.dispose`.
    [new TSConfigReader()],
  )
  application.renderer.defineTheme('compact', CompactTheme)
  application.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    prune(project)
    rename(project)
  })
  const project = await application.convert()
  if (project === undefined) throw new Error('TypeDoc has failed: see above.')
  await application.generateOutputs(project)
  return layOut(new Map(topics.map(topic => [`${topic}.md`, pageOf(topic, root, scratch)])))
}

function pageOf(topic, root, scratch) {
  // An entry point with a namespace gets a folder.
  const file = join(scratch, existsSync(join(scratch, topic)) ? `${topic}/README.md` : `${topic}.md`)
  const [, summary] = /^\/\*\* (.*) \*\//.exec(
    readFileSync(join(root, `packages/conclave/src/entries/${topic}.ts`), 'utf8'),
  )
  const text = readFileSync(file, 'utf8')
  return [`# conclave/${topic}`, summary, text.slice(text.search(/^## /m))].join('\n\n')
}

/** Removes what users should not need, and gives the errors a section of their own. */
function prune(project) {
  const remove = reflection => project.removeReflection(reflection)
  for (const { children = [] } of project.children) {
    for (const symbol of [...children]) {
      // `/openapi.json` describes the schemas of the HTTP API better than their types do.
      const isSchema =
        symbol.kindOf(ReflectionKind.Namespace) ||
        (symbol.type?.package === 'zod' && symbol.type.name !== 'z.infer')
      if (isSchema) remove(symbol)
      else if (symbol.kindOf(ReflectionKind.Class) && symbol.name.endsWith('Error'))
        pruneError(symbol, remove)
    }
  }
}

/** Replaces the names that TypeDoc makes up for well-known symbols and destructured parameters. */
function rename(project) {
  for (const reflection of Object.values(project.reflections)) {
    const [, symbol] = /^\[(\w+)\]$/.exec(reflection.name) ?? []
    if (symbol !== undefined) reflection.name = `[Symbol.${symbol}]`
    // The last word of the type names the parameter: `CatalogInstance` gives `instance`.
    if (reflection.name === '__namedParameters')
      reflection.name = /[A-Z][a-z]+$/.exec(reflection.type.name ?? 'Options')[0].toLowerCase()
  }
}

/** Users construct only the errors that a task throws. All errors have the members of `ConclaveError`. */
function pruneError(error, remove) {
  error.comment ??= new Comment()
  error.comment.blockTags.push(new CommentTag('@group', [{ kind: 'text', text: 'Errors' }]))
  const isThrownByUsers = ['RetryLaterError', 'UnrecoverableError'].includes(error.name)
  for (const member of [...(error.children ?? [])]) {
    const isOwn = member.kindOf(ReflectionKind.Constructor)
      ? isThrownByUsers
      : member.name !== 'name' && !member.flags.isInherited
    if (!isOwn) remove(member)
  }
}
