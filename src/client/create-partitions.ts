import {
  bytesEqual,
  decodeGenesis,
  encodeDescriptor,
  isHashId,
  kindOf,
  partitionCountOf,
  streamIdOf
} from '../chain/index.js'
import {
  InvalidArgumentError,
  NotAllowedError,
  ProtocolError,
  SettingsMismatchError,
  StreamExistsError,
  StreamNotFoundError
} from '../base/errors.js'
import { createTimeoutMs } from './routing/router.js'
import { CALL_OPTIONS } from './options.js'
import { resolveSettings } from './stream-settings.js'
import { differencesOf } from './settings-differences.js'
import type { Settings, StreamId } from '../chain/index.js'
import type { StreamCreated } from '../protocols/admin/service.js'
import type { ClientContext } from './client-context.js'
import type { CreateStreamOptions } from './options.js'
import type { StreamSettings } from './stream-settings.js'
import type { StreamHandles } from './stream-handles.js'
import type { Partition } from './partition.js'
import type { CoreStream } from './core-stream.js'

/** What the creation of a stream needs from its client. */
export interface CreatingClient {
  readonly context: ClientContext
  readonly handles: Pick<StreamHandles<CoreStream>, 'idsOf' | 'open' | 'openAll'>
}

/** Creates a stream as `CoreClient.createStream` documents it, and returns its partitions. */
export async function createPartitions (
  client: CreatingClient,
  name: string,
  settings: StreamSettings,
  options: CreateStreamOptions
): Promise<Partition[]> {
  const { context, handles } = client
  const { peerId } = context.connector
  const resolved = resolveSettings(name, settings, peerId)
  const { ifExists, acceptDifferences, signal } = CALL_OPTIONS.createStream.of(options)
  if (isHashId(name)) {
    throw new InvalidArgumentError(`createStream: invalid name ${name}: it looks like the id of a stream`)
  }
  if (kindOf(name).holds === 'survivors') {
    throw new NotAllowedError(
      peerId,
      'create',
      `${name}, whose name is reserved for the survivors of compactions`
    )
  }

  try {
    const { genesisBytes, laterGeneses = [] } = await requestStream(client, resolved, signal)
    const { writers, readers, admins } = decodeGenesis(genesisBytes).descriptor.settings
    return [genesisBytes, ...laterGeneses].map(bytes =>
      handles.open(streamIdOf(bytes), { ...decodeGenesis(bytes).descriptor.settings, writers, readers, admins }, bytes)
    )
  } catch (err) {
    if (ifExists !== 'open' || !(err instanceof StreamExistsError)) {
      throw err
    }
  }
  const existing = await handles.openAll(name, context.options.trust, signal)
  // The number of partitions is taken from the catalog, because the segments' settings lag behind after partitions
  // were added.
  const differences = differencesOf(settings, resolved, { ...existing[0]!.settings, partitions: existing.length })
  if (differences.length > 0 && !acceptDifferences) {
    throw new SettingsMismatchError(name, differences)
  }

  return existing
}

/** Asks any node to create the stream, and checks that its genesis is the one that was asked for. */
async function requestStream (
  client: CreatingClient,
  settings: Settings,
  signal: AbortSignal | undefined
): Promise<StreamCreated> {
  const { context } = client
  const { name } = settings
  const nonce = context.options.clock.randomHex(16)

  const created = await context.calls.write(
    signal,
    async limits =>
      context.router.call(
        { anyNodeTo: `make stream ${name}` },
        async (peer, signal) => {
          const created = await context.connector.createStream(peer, { settings, nonce }, signal)
          await checkNamed(client, name, created, signal)
          return created
        },
        { ...limits, answerMs: createTimeoutMs(settings.partitions) }
      )
  )
  const { stream, genesisBytes, laterGeneses = [] } = created
  const genesis = decodeGenesis(genesisBytes)
  if (
    streamIdOf(genesisBytes) !== stream || genesis.nonce !== nonce ||
    laterGeneses.length + 1 !== partitionCountOf(settings) ||
    !bytesEqual(genesis.descriptorBytes, encodeDescriptor({ ...genesis.descriptor, settings }))
  ) {
    throw new ProtocolError(
      `the genesis of ${name} is not the one that was asked for. Don't use this stream, and check the cluster's nodes`
    )
  }

  return created
}

/**
 * Checks that a new stream is really in the catalog. A malicious node could report it as created without telling the
 * other nodes.
 */
async function checkNamed (
  { context, handles }: CreatingClient,
  name: string,
  { stream, laterGeneses = [] }: StreamCreated,
  signal: AbortSignal
): Promise<void> {
  const reported = [stream, ...laterGeneses.map(bytes => streamIdOf(bytes))]
  const named = await handles.idsOf(name, { stream, partitions: reported }, context.options.trust, signal).catch(
    (err: unknown): StreamId[] => {
      if (!(err instanceof StreamNotFoundError)) {
        throw err
      }
      return []
    }
  )
  if (reported.some((id, partition) => id !== named[partition])) {
    throw new ProtocolError(`the catalog doesn't have stream ${stream} as ${name}`, {
      retryable: true
    })
  }
}
