import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import { BATCH_OPTIONS, CONSUME_OPTIONS, GROUP_OPTIONS } from '../../src/features/groups/client/group-options.js'
import { PIPE_OPTIONS } from '../../src/features/pipelines/client/pipeline.js'
import { STREAM_OPTIONS } from '../../src/client/read/read-options.js'
import { APPEND_OPTIONS, resolveWriterOptions } from '../../src/client/write/write-options.js'

const PAGE = readFileSync(new URL('../../../docs/reference/options.md', import.meta.url), 'utf8')

describe('docs/reference/options.md', () => {
  const sections: Readonly<Record<string, object>> = {
    AppendOptions: APPEND_OPTIONS.of({}),
    ConsumeBatchOptions: BATCH_OPTIONS.of({}),
    ConsumeOptions: CONSUME_OPTIONS.of({}),
    GroupOptions: GROUP_OPTIONS.of({}),
    PipeOptions: PIPE_OPTIONS.of({ name: 'any' }),
    StreamOptions: STREAM_OPTIONS.of({}),
    WriterOptions: resolveWriterOptions({})
  }
  for (const [section, checked] of Object.entries(sections)) {
    it(`lists all ${section}; npm run docs updates it`, () => {
      const text = PAGE.split(/^## /m).find(part => part.startsWith(`${section}\n`))
      expect([...text?.matchAll(/<\/a> (?:~~)?`(\w+)\??`/g) ?? []].map(([, name]) => name)).to.include.members(
        Object.keys(checked)
      )
    })
  }
})
