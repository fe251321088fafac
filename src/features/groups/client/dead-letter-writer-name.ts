import { kindOf, pipelineOfStream, pipelineStreamName } from '../../../chain/index.js'

/**
 * Returns the name of the pipeline as which a group's dead letters are written. Its slashes are escaped if they would
 * make the name of the pipeline's own stream look like that of another stream.
 */
export function deadLetterWriterName (source: string, group: string): string {
  const name = `${source}.${group}`
  const own = pipelineStreamName('target', name)

  return kindOf(own).name === 'pipeline' && pipelineOfStream(own) === name ? name : name.replaceAll('/', '%2F')
}
