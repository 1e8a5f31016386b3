import { z } from 'zod'
import { Problem } from './problem.ts'
import type { Route } from './route.ts'
import { SchemaComponents } from './schema-components.ts'

const NDJSON = 'application/x-ndjson'

/** Describes the routes as an OpenAPI document. It contains the schemas that check the requests. */
export function describeApi(routes: readonly Route[], version: string): object {
  const paths: Record<string, Record<string, object>> = {}
  const components = new SchemaComponents()
  for (const route of routes) {
    const operations = (paths[route.path] ??= {})
    operations[route.method.toLowerCase()] = describeRoute(route, components)
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Conclave',
      version,
      description:
        'The nodes, jobs, queues, services, locks, configuration and znodes of a cluster. Errors are application/problem+json.',
    },
    servers: [{ url: '/api/v1' }],
    security: [{}, { token: [] }],
    paths,
    components: {
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
      schemas: components.schemas,
    },
  }
}

function describeRoute(route: Route, components: SchemaComponents): object {
  const { summary, request = {}, takesLines, result, returns, status } = route
  const parameters = [
    ...describeParameters('path', request.params, components),
    ...describeParameters('query', request.query, components),
  ]
  const body =
    takesLines === true
      ? { required: true, content: { [NDJSON]: { schema: {} } } }
      : request.body && {
          required: !(request.body instanceof z.ZodOptional),
          content: { 'application/json': { schema: components.add(request.body, 'input') } },
        }
  const hasContent = result !== undefined || returns !== undefined
  const content = hasContent && {
    [returns ?? 'application/json']: { schema: result === undefined ? {} : components.add(result, 'output') },
  }
  const problem = { 'application/problem+json': { schema: components.add(Problem, 'output') } }
  return {
    summary,
    ...(parameters.length > 0 && { parameters }),
    ...(body && { requestBody: body }),
    responses: {
      [status ?? (hasContent ? 200 : 204)]: { description: 'Done.', ...(content && { content }) },
      ...(route.mayBeEmpty === true && { 204: { description: 'Done.' } }),
      default: { description: 'The request has failed.', content: problem },
    },
  }
}

function describeParameters(
  place: 'path' | 'query',
  schema: z.ZodObject | undefined,
  components: SchemaComponents,
): object[] {
  if (schema === undefined) return []
  const { properties = {}, required = [] } = components.add(schema, 'input') as {
    properties?: Record<string, object>
    required?: string[]
  }
  return Object.entries(properties).map(([name, property]) => ({
    name,
    in: place,
    required: place === 'path' || required.includes(name),
    schema: property,
  }))
}
