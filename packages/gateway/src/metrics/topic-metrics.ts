import type { TopicInfo } from '@conclave/recipes'
import type { Metric, Sample } from './exposition.ts'
import { counter, gauge } from './samples.ts'

export function topicMetrics(topics: readonly TopicInfo[] = []): readonly Metric[] {
  const each = (field: Exclude<keyof TopicInfo, 'name'>): Sample[] =>
    topics.map(topic => [{ topic: topic.name }, topic[field]])
  return [
    counter('conclave_topic_published_total', 'Messages that were published.', each('published')),
    counter(
      'conclave_topic_delivered_total',
      'Messages that were handled, summed over all subscribers.',
      each('delivered'),
    ),
    counter('conclave_topic_missed_total', 'Calls of onMissed: gaps, and invalid messages.', each('missed')),
    gauge('conclave_topic_subscribers', 'Open subscriptions.', each('subscribers')),
  ]
}
