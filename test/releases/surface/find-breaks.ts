import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../architecture/repository.ts'
import { declaredName, declaresValue, parse, type Node } from './declarations.ts'

/** A line of a record that is not true any more. */
export interface Break {
  /** For example `client.ZooKeeper` or `today.conclave_run`. */
  readonly name: string
  /** The compiler's explanation. */
  readonly message: string
}

/** A line of a program, and the name that an error in this line concerns. */
type Line = readonly [code: string, name: string]

/** A recorded signature may destructure a parameter with a new name. That says nothing about today's types. */
const UNUSED_RENAMING = 'error TS2842:'

const MESSAGES = '{ events: { go: Date } }'

/**
 * The compiler cannot infer the type arguments of these members, so it cannot even compare them with an exact copy. They are compared
 * with the given arguments instead. `sign` finds them in a record. `owner` has the type arguments of their interface, by default `any`.
 */
const UNINFERABLE = [
  { sign: 'queue: { <QueueTasks', member: 'queue', types: '<{ task(input: string): Date }>' },
  { sign: 'run: StepFunction<Value, Options>', member: 'step', types: "<Date, 'rich', { attempts: 2 }>" },
  { sign: 'waitFor: WaitFor<Messages>', member: 'waitFor', types: "<'go'>", owner: `<${MESSAGES}>` },
  {
    sign: 'ValueAndOptions<Events<Messages>',
    member: 'send',
    types: "<'go', 'rich'>",
    owner: `<Date, ${MESSAGES}>`,
  },
]

const PRELUDE =
  "import type { Fits, Frozen, Gone, Nothing, Uncovered, Widened } from '../../../test/releases/surface/comparisons.ts'"

/**
 * Compares records with the built packages, and returns the breaks of each record. `today` is the module that a record
 * imports as `./today.ts`.
 */
export async function findBreaks(
  records: readonly string[],
  today: string,
): Promise<readonly (readonly Break[])[]> {
  mkdirSync(join(root, '.cache'), { recursive: true })
  // Below the root, the compiler finds the packages.
  const folder = mkdtempSync(join(root, '.cache', 'surface-'))
  try {
    // Without its own manifest, the folder would belong to the package at the root.
    writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
    const breaks = records.map((): Break[] => [])
    // An input must still accept an explicit `undefined`. An optional output may begin to contain one.
    for (const isInput of [true, false]) {
      const programs = records.map(record => programOf(record, isInput))
      const output = await compile(join(folder, isInput ? 'in' : 'out'), {
        programs,
        today,
        isExact: isInput,
      })
      for (const error of output.split(/^(?=\S)/m).filter(text => text !== '')) {
        if (error.includes(UNUSED_RENAMING)) continue
        const [, file, line, message] = /^(\d+)\.ts\((\d+),\d+\): error TS\d+: (.*)/s.exec(error) ?? []
        if (message === undefined) throw new Error(`the records cannot be compiled: ${error}`)
        const [, name] = programs[Number(file)]![Number(line) - 1]!
        breaks[Number(file)]!.push({ name, message: message.trim() })
      }
    }
    return breaks
  } finally {
    rmSync(folder, { recursive: true })
  }
}

/** Returns the lines of the record, each followed by its comparisons. */
function programOf(record: string, isInput: boolean): readonly Line[] {
  const lines = record.trimEnd().split('\n')
  const withChecks = lines.flatMap((line, index): Line[] => {
    const words = /^\/\*\* (.*?) \*\//.exec(line)?.[1]!.split(' ') ?? []
    const names = words.filter(word => word.includes('.'))
    if (names.length === 0) return [[line, line]]
    const [statement] = parse(line)
    const node: Node = statement!.declaration ?? statement
    const generic =
      node.typeParameters && !declaresValue(node)
        ? line.slice(node.typeParameters.start, node.typeParameters.end)
        : ''
    const apart = UNINFERABLE.find(({ sign }) => line.includes(sign))
    const checks = names.map((name, number): Line => {
      const list = isInput ? inputChecks(node, name, words) : otherChecks(node, name, words, apart?.member)
      return [`type Check${index}_${number}${generic} = [${list.join(', ')}]`, name]
    })
    if (apart !== undefined) {
      const [old, today] =
        apart.owner === undefined
          ? bothSides(node, names[0]!, 'any')
          : [declaredName(node) + apart.owner, names[0]! + apart.owner]
      const call = apart.member + apart.types
      const check = `(old: ${old}, today: ${today}) => Fits<typeof today.${call}, typeof old.${call}>`
      checks.push([`type Check${index} = ${check}`, names[0]!])
    }
    return [[line, names[0]!], ...checks]
  })
  return [[PRELUDE, ''], ...withChecks]
}

function inputChecks(node: Node, name: string, directions: readonly string[]): readonly string[] {
  if (!directions.includes('in')) return []
  const [old, today] = bothSides(node, name)
  return [`Fits<${old}, ${today}>`]
}

function otherChecks(
  node: Node,
  name: string,
  directions: readonly string[],
  except?: string,
): readonly string[] {
  if (declaresValue(node)) {
    const [old, today] = [`typeof ${declaredName(node)}`, `typeof ${name}`]
    return [`Fits<${today}, ${old}>`, `Nothing<Gone<${old}, ${today}>>`]
  }
  const [old, today] = bothSides(node, name)
  const [anyOld, anyToday] = bothSides(node, name, 'any')
  const checks = [`Nothing<Gone<${anyOld}, ${anyToday}>>`]
  if (directions.includes('json'))
    return [...checks, `Nothing<Uncovered<Widened<${old}>, Widened<${today}>>>`]
  if (!directions.includes('out')) return checks
  const canGainCases = !['TSFunctionType', 'TSTypeLiteral', undefined].includes(node.typeAnnotation?.type)
  if (canGainCases) return [...checks, `Nothing<Uncovered<${old}, ${today}>>`]
  const compared = except === undefined ? old : `Omit<${old}, '${except}'>`
  return [...checks, `Fits<${today}, ${compared}>`, `Nothing<Frozen<${anyOld}, ${anyToday}>>`]
}

/** Refers to the recorded type and to today's type, with the same type arguments. */
function bothSides(node: Node, name: string, argument?: 'any'): readonly [old: string, today: string] {
  // An alias can be a conditional type, which the compiler cannot compare before it knows the arguments.
  const fixed = node.type === 'TSTypeAliasDeclaration' ? 'any' : argument
  const parameters: readonly Node[] = node.typeParameters?.params ?? []
  const list =
    parameters.length === 0 ? '' : `<${parameters.map(each => fixed ?? each.name.name).join(', ')}>`
  return [declaredName(node) + list, name + list]
}

/** Returns the compiler's errors. */
function compile(
  folder: string,
  { programs, today, isExact }: { programs: readonly (readonly Line[])[]; today: string; isExact: boolean },
): Promise<string> {
  mkdirSync(folder)
  programs.forEach((lines, index) =>
    writeFileSync(join(folder, `${index}.ts`), lines.map(([code]) => code).join('\n')),
  )
  writeFileSync(join(folder, 'today.ts'), today)
  // Without the condition for sources, the compiler reads the declarations that users get.
  const compilerOptions = {
    noEmit: true,
    composite: false,
    declaration: false,
    customConditions: [],
    exactOptionalPropertyTypes: isExact,
  }
  writeFileSync(
    join(folder, 'tsconfig.json'),
    JSON.stringify({ extends: join(root, 'tsconfig.base.json'), compilerOptions }),
  )
  const tsc = join(root, 'node_modules', 'typescript', 'bin', 'tsc')
  return new Promise((resolve, reject) => {
    execFile(
      process.execPath,
      [tsc, '--pretty', 'false'],
      { cwd: folder, maxBuffer: 1 << 26 },
      (error, output) => (error !== null && output === '' ? reject(error) : resolve(output)),
    )
  })
}
