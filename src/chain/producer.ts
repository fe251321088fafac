import { fromText } from './bytes.js'
import { PRODUCER_BYTES } from './frame.js'
import { sha256 } from './sha256.js'
import type { StreamId } from './ids.js'

/**
 * Returns the id of a peer's producer: the first 16 bytes of SHA-256(peer id, zero, name). The zero byte separates the
 * two, so that no other pair of peer id and name has the same bytes.
 */
export function producerIdOf (peerId: string, name: string): Uint8Array {
  return sha256(fromText(`${peerId}\0${name}`)).subarray(0, PRODUCER_BYTES)
}

const PIPELINE = 'pipeline'

/** Returns the name of the producer that a pipeline writes as. It is the same whichever client runs the pipeline. */
export function pipelineProducerName (pipeline: string, source: StreamId): string {
  return `${PIPELINE}\0${pipeline}\0${source}`
}

/** Returns the pipeline that a producer's name belongs to; undefined for any other producer. */
export function pipelineOfProducer (producerName: string): string | undefined {
  const [first, pipeline, ...rest] = producerName.startsWith(PIPELINE) ? producerName.split('\0') : []

  return first === PIPELINE && rest.length > 0 ? pipeline : undefined
}

/** Returns the id of a pipeline's producer, given the name that `pipelineProducerName` returns. */
export function pipelineProducerId (producerName: string): Uint8Array {
  return producerIdOf(PIPELINE, producerName.slice(PIPELINE.length + 1))
}
