import type { Lessons } from '@conclave/gateway'
import { DiscoveryLesson } from './discovery/discovery-lesson.ts'
import { DistributionLesson } from './distribution-lesson.ts'
import { EnsembleLesson } from './ensemble/ensemble-lesson.ts'
import { HerdLesson } from './herd-lesson.ts'
import { LessonFolders } from './lesson-folders.ts'

/** Lets a dashboard run its lessons on this machine. Dispose of them after the gateway, to wait until they have cleaned up. */
export function lessons(): Lessons & AsyncDisposable {
  const folders = new LessonFolders()
  return {
    herd: new HerdLesson(folders),
    distribution: new DistributionLesson(folders),
    discovery: new DiscoveryLesson(folders),
    ensemble: new EnsembleLesson(folders),
    [Symbol.asyncDispose]: () => folders.removed(),
  }
}
