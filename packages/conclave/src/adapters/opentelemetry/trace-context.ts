// A task keeps its context as `TRACEPARENT;tracestate=…;baggage=…;batch`, whichever propagator the program has registered. Each part
// may be missing.

import { unescape } from 'node:querystring'
import {
  baggageEntryMetadataFromString,
  createTraceState,
  isSpanContextValid,
  propagation,
  type Baggage,
  type Span,
  type SpanContext,
} from '@opentelemetry/api'

/** The limit of the W3C's recommendation. Each task stores its own copy. */
const MAX_BAGGAGE_CHARS = 8_192

export interface StoredContext {
  readonly origin: SpanContext | undefined
  readonly baggage: Baggage | undefined
  /** The task is from `addMany`. */
  readonly isBatch: boolean
}

/** Describes the span and the active baggage. */
export function encodeContext(span: Span | undefined, isBatch = false): string | undefined {
  const own = span?.spanContext()
  const isValid = own !== undefined && isSpanContextValid(own)
  const state = isValid ? own.traceState?.serialize() : undefined
  const baggage = encodeBaggage(propagation.getActiveBaggage())
  let text = isValid ? `00-${own.traceId}-${own.spanId}-${own.traceFlags.toString(16).padStart(2, '0')}` : ''
  if (state) text += `;tracestate=${escape(state)}`
  if (baggage) text += `;baggage=${baggage}`
  if (text === '') return undefined
  return isBatch ? `${text};batch` : text
}

/** Never throws, because any producer can have written the text. */
export function decodeContext(text = ''): StoredContext {
  const [traceparent, ...parts] = text.split(';')
  const partOf = (start: string): string | undefined =>
    parts.find(part => part.startsWith(start))?.slice(start.length)
  const [state, baggage] = [partOf('tracestate='), partOf('baggage=')]
  const [, traceId, spanId, flags] = /^00-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})$/i.exec(traceparent!) ?? []
  return {
    origin:
      traceId === undefined
        ? undefined
        : {
            traceId,
            spanId: spanId!,
            traceFlags: Number.parseInt(flags!, 16),
            isRemote: true,
            ...(state !== undefined && { traceState: createTraceState(unescape(state)) }),
          },
    baggage: baggage === undefined ? undefined : decodeBaggage(baggage),
    isBatch: parts.includes('batch'),
  }
}

/** Leaves out the entries that do not fit. */
function encodeBaggage(baggage: Baggage | undefined): string {
  let text = ''
  for (const [key, { value, metadata }] of baggage?.getAllEntries() ?? []) {
    const entry = [key, value, ...(metadata === undefined ? [] : [metadata.toString()])].map(escape).join('=')
    const longer = text === '' ? entry : `${text},${entry}`
    if (longer.length <= MAX_BAGGAGE_CHARS) text = longer
  }
  return text
}

function decodeBaggage(text: string): Baggage {
  const entries = text.split(',').map(entry => {
    const [key = '', value = '', metadata] = entry.split('=').map(part => unescape(part))
    return [
      key,
      { value, ...(metadata !== undefined && { metadata: baggageEntryMetadataFromString(metadata) }) },
    ] as const
  })
  return propagation.createBaggage(Object.fromEntries(entries))
}

/** `encodeURIComponent` throws for half of a surrogate pair. */
function escape(text: string): string {
  return encodeURIComponent(String(text).replace(/\p{Surrogate}/gu, '\ufffd'))
}
