/**
 * Lets requests wait for recent grants. Clients never repeat a request that was refused for lack of a permission, so a
 * node must not refuse one because it lags behind, or has just started.
 */
import { BusyError } from '../base/errors.js'
import { RESOURCE } from './config-definitions.js'
import { awaitGrants, knowsGrants } from './topic-access.js'
import type { Right } from '../access/rights.js'
import type { ApiName, RequestOf } from './apis.js'
import type { GatewayRuntime } from './runtime.js'
import type { Handler, Handlers } from './session.js'

type Runtime = Pick<GatewayRuntime, 'access' | 'catalog'>

/** Returns the right that a request needs, and the topics on which it needs it. */
type Needs<Name extends ApiName> = (request: RequestOf<Name>) => readonly [Right, readonly string[]]

const namesOf = (topics: ReadonlyArray<{ readonly name: string | null }> | null): string[] =>
  topics?.flatMap(({ name }) => name ?? []) ?? []
const onCluster = () => ['describe', []] as const

/** The other handlers wait themselves, and have an error code at which clients retry. */
const NEEDS: { readonly [Name in ApiName]?: Needs<Name> } = {
  Metadata: ({ topics }) => ['find', namesOf(topics)],
  DescribeTopicPartitions: ({ topics }) => ['find', namesOf(topics)],
  DescribeConfigs: ({ resources }) => [
    'find',
    resources.filter(({ resourceType }) => resourceType === RESOURCE.topic).map(({ resourceName }) => resourceName)
  ],
  DescribeLogDirs: ({ topics }) => ['find', topics?.map(({ topic }) => topic) ?? []],
  ElectLeaders: ({ topicPartitions }) => ['find', topicPartitions?.map(({ topic }) => topic) ?? []],
  DeleteRecords: ({ topics }) => ['find', namesOf(topics)],
  DescribeProducers: ({ topics }) => ['read', namesOf(topics)],
  OffsetCommit: ({ topics }) => ['read', namesOf(topics)],
  TxnOffsetCommit: ({ topics }) => ['read', namesOf(topics)],
  AddPartitionsToTxn: ({ topics }) => ['append', namesOf(topics)],
  OffsetDelete: ({ topics }) => ['read', namesOf(topics)],
  OffsetFetch: ({ topics, groups }) => ['read', [topics, ...groups.map(({ topics }) => topics)].flatMap(namesOf)],
  ListGroups: onCluster,
  ListTransactions: onCluster,
  ListConfigResources: onCluster,
  ListPartitionReassignments: onCluster,
  DescribeClientQuotas: onCluster
}

/**
 * Returns handlers that first catch up with the catalog if the client lacks a permission. While the node knows no
 * permissions at all, they throw a {@link BusyError}. That closes the connection, and the client tries another node.
 */
export function withRecentGrants (runtime: Runtime, handlers: Handlers): Handlers {
  const waiting = <Name extends ApiName>(name: Name): Handler<Name> => async (request, session) => {
    const [right, topics] = NEEDS[name]!(request)
    const isKnown = topics.length === 0
      ? await knowsGrants(runtime, session.peer, 'describe')
      : await awaitGrants(runtime, session.peer, right, topics)
    if (!isKnown) {
      throw new BusyError('This node has not loaded the permissions of its cluster yet')
    }

    return await handlers[name](request, session)
  }

  return { ...handlers, ...Object.fromEntries((Object.keys(NEEDS) as ApiName[]).map(name => [name, waiting(name)])) }
}
