import type { Recipe } from '../machines/release.ts'

/** The variables of a recipe for the replica in one place. */
export function variablesAt(
  place: number,
  { variables, conventions }: Omit<Recipe, 'folder'>,
): NodeJS.ProcessEnv {
  if (conventions === undefined) return variables
  const { instanceVariable, incrementedVariable: incremented } = conventions
  const valueOf = (name: string): string | undefined =>
    name in variables ? variables[name] : process.env[name]
  return {
    ...variables,
    PORT: valueOf('PORT'),
    [instanceVariable]: String(place),
    ...(incremented !== undefined && { [incremented]: String((Number(valueOf(incremented)) || 0) + place) }),
  }
}

/** Returns `undefined` if the replica has no `PORT` of its own, or if that variable names something else, such as a socket file. */
export function fixedPortAt(place: number, recipe: Omit<Recipe, 'folder'>): number | undefined {
  if ((recipe.conventions?.port ?? 'assigned') === 'assigned') return undefined
  const port = Number(variablesAt(place, recipe)['PORT'])
  return Number.isInteger(port) && port >= 1 && port <= 65_535 ? port : undefined
}
