/** Reads the last checkpoints of pipelines for the page. */
import { kindOf, parentOf, pipelineOfStream } from '../../chain/index.js'
import { readEach } from './read-each.js'
import { PartHandle } from '../../features/pipelines/client/pipeline-handle.js'
import type { Client } from '../../api/client.js'
import type { Listing, PipelineRow } from '../messages.js'

/** @param streams - all streams, by id */
export async function readPipelines (
  client: Client,
  streams: ReadonlyMap<string, string>,
  signal: AbortSignal
): Promise<Listing<PipelineRow>> {
  const found = [...streams.values()].flatMap(name => {
    const target = kindOf(name).name === 'pipeline' ? parentOf(name) : undefined
    return target == null ? [] : [{ target, pipeline: pipelineOfStream(name) }]
  })

  return await readEach(found, signal, async ({ target, pipeline }, signal) => {
    const report = await new PartHandle((await client.openStream(target, { signal })).parts, pipeline).info({ signal })
    return [{ ...report, source: streams.get(report.source) ?? report.source, target }]
  })
}
