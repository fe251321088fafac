import { COUNTED_MAX } from '../../../chain/pb/options.pb.js'
import { CALL_TABLE } from '../../../client/options.js'
import { custom, Options } from '../../../base/options.js'
import { isHashId, kindOf } from '../../../chain/index.js'
import { REDUNDANCY } from '../../../protocols/redundancy/calls.js'
import { COUNT_TIMEOUT_MS } from '../../../protocols/redundancy/count-timeout.js'
import type { OptionTable } from '../../../base/options.js'
import type { StreamId } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { CallOptions } from '../../../client/options.js'
import type { CopyCount } from '../../../protocols/redundancy/redundancy.pb.js'

export interface CountCopiesOptions extends CallOptions {
  /** the ids of streams or partitions @default all that the client may find, and the catalog */
  readonly streams?: readonly StreamId[]
}

const OPTIONS = new Options(
  'countCopies',
  {
    ...CALL_TABLE,
    streams: custom<readonly StreamId[]>(
      'a list of ids of streams',
      value => Array.isArray(value) && value.every(id => typeof id === 'string' && isHashId(id))
    ).notUndefined('count the copies of all streams')
  } satisfies OptionTable<CountCopiesOptions>
)

/** Asks any node to count the copies of streams, a page of streams at a time. */
export async function requestCounts (
  client: Pick<CoreClient, 'context' | 'listStreams'>,
  options: CountCopiesOptions
): Promise<CopyCount[]> {
  const { calls, connector, router } = client.context
  const { streams: asked, signal } = OPTIONS.of(options)
  const streams = asked ?? await withoutCompanions(client, signal)
  const counts: CopyCount[] = []

  for (let from = 0; from === 0 || from < streams.length; from += COUNTED_MAX) {
    const request = { streams: streams.slice(from, from + COUNTED_MAX), withCatalog: asked == null && from === 0 }
    const page = await calls.run(signal, async signal =>
      await router.call(
        { anyNodeTo: 'count the copies' },
        async (peer, signal) => await connector.dialer(REDUNDANCY).countCopies(peer, request, signal),
        { signal, answerMs: COUNT_TIMEOUT_MS }
      ))
    counts.push(...page)
  }

  return counts
}

/**
 * Lists all streams except companions, the internal streams with the records that compactions have kept. A companion's
 * copies are counted together with those of its compacted stream.
 */
async function withoutCompanions (
  client: Pick<CoreClient, 'listStreams'>,
  signal: AbortSignal | undefined
): Promise<StreamId[]> {
  const summaries = await client.listStreams({ signal })

  return summaries.filter(({ name }) => kindOf(name).holds !== 'survivors').map(({ stream }) => stream)
}
