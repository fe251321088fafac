import { COUNTED_MAX } from '../../../chain/pb/options.pb.js'
import { CALL_TABLE } from '../../../client/options.js'
import { custom, Options } from '../../../base/options.js'
import { isHashId, kindOf } from '../../../chain/index.js'
import { REDUNDANCY } from '../protocol/calls.js'
import type { OptionTable } from '../../../base/options.js'
import type { StreamId } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { CallOptions } from '../../../client/options.js'
import type { CopyCount } from '../protocol/redundancy.pb.js'

/**
 * The time limit for a node's answer, in ms. It allows for the node's two rounds of questions to the other nodes, each
 * of which may take two seconds.
 */
const ANSWER_MS = 6_000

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
        { signal, answerMs: ANSWER_MS }
      ))
    counts.push(...page)
  }

  return counts
}

/** Returns the names of the streams that should have a single copy, and have none on the nodes that are up. */
export async function findLostSingleCopies (
  client: Pick<CoreClient, 'context' | 'listStreams'>,
  signal: AbortSignal | undefined
): Promise<string[]> {
  const counts = await requestCounts(client, { signal })

  return counts.filter(({ wanted, copies }) => wanted === 1 && copies === 0).map(({ name }) => name)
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
