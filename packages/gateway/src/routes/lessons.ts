import { DistributionView, HerdOptions, HerdView } from '../contract/lessons.ts'
import { HttpError } from '../http/problem.ts'
import { route, type Route } from '../http/route.ts'

/** An experiment with real processes. It runs on its own server. */
export interface Lesson<Options, View> {
  /** Starts the experiment and reports its state. When the signal aborts, it removes everything that it has started. */
  run(options: Options, signal: AbortSignal): AsyncIterable<View>
  /** Ends the leaders, as a crash does. Returns `false` if this is not possible now. */
  kill(): boolean
}

/** The lessons that this machine can run. */
export interface Lessons {
  readonly herd: Lesson<HerdOptions, HerdView>
  readonly distribution: Lesson<unknown, DistributionView>
}

/** Operations of the lessons. Each lesson runs as long as somebody reads its states. */
export function lessonRoutes({ herd, distribution }: Lessons): readonly Route[] {
  const runHerd = oneAtATime(herd)
  const runDistribution = oneAtATime(distribution)
  return [
    route({
      method: 'POST',
      path: '/lessons/herd',
      summary: 'Run two elections with many candidates until the client disconnects, and follow them',
      request: { body: HerdOptions },
      result: HerdView,
      returns: 'application/x-ndjson',
      handle: ({ body, signal }) => runHerd(body, signal),
    }),
    route({
      method: 'POST',
      path: '/lessons/herd/kill',
      summary: 'End the leaders of both elections',
      handle: () => kill(herd),
    }),
    route({
      method: 'POST',
      path: '/lessons/distribution',
      summary: 'Run the same job on three clusters until the client disconnects, and follow them',
      result: DistributionView,
      returns: 'application/x-ndjson',
      handle: ({ signal }) => runDistribution(undefined, signal),
    }),
    route({
      method: 'POST',
      path: '/lessons/distribution/kill',
      summary: 'Kill the leader and a worker of each of the three clusters',
      handle: () => kill(distribution),
    }),
  ]
}

function kill(lesson: Pick<Lesson<unknown, unknown>, 'kill'>): void {
  if (!lesson.kill()) throw new HttpError(409, 'the lesson is not ready: start it, and wait for its leaders')
}

/** A lesson is resource-intensive, so a new run aborts the previous run. */
function oneAtATime<Options, View>(lesson: Lesson<Options, View>): Lesson<Options, View>['run'] {
  let last: AbortController | undefined
  return (options, signal) => {
    last?.abort()
    last = new AbortController()
    return lesson.run(options, AbortSignal.any([signal, last.signal]))
  }
}
