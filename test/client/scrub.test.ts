import { expect } from 'chai'
import { setup } from './support.js'
import type { ScrubProgress } from '../../src/protocols/admin/service.js'
import type { Setup } from './support.js'

const run = (running: boolean, segments: number, of: number): ScrubProgress => ({
  running,
  segments,
  of,
  bytes: 0,
  damaged: 0,
  indexesMade: 0
})

describe("a scrub of a node's segments", () => {
  let all: Setup

  beforeEach(async () => {
    all = await setup()
  })

  afterEach(async () => {
    await all.client.close({ timeoutMs: 0 }).catch(() => {})
  })

  /** The node's answers, in order; an error is thrown. */
  const scrub = async (
    answers: Array<ScrubProgress | Error>
  ): Promise<{ readonly progress?: ScrubProgress, readonly error?: Error, readonly starts: boolean[] }> => {
    const starts: boolean[] = []
    all.connector.scrub = async (_, { start }) => {
      starts.push(start)
      const answer = answers.shift()!
      if (answer instanceof Error) {
        throw answer
      }
      return answer
    }
    const [report] = await all.client.scrub({ nodes: [all.cluster.node(0).peerId] })

    return { ...report, starts }
  }

  it('continues though an answer is lost', async () => {
    expect(
      await scrub([new Error('connection reset'), run(true, 1, 3), new Error('connection reset'), run(false, 3, 3)])
    )
      .to.deep.include({ progress: run(false, 3, 3), starts: [true, true, false, false] })
  })

  it('starts again when the node was restarted in the middle of it', async () => {
    expect(await scrub([run(true, 1, 3), run(false, 0, 0), run(true, 0, 3), run(false, 3, 3)]))
      .to.deep.include({ progress: run(false, 3, 3), starts: [true, false, true, false] })
  })

  it('reports the error of a node that stays silent', async () => {
    all.cluster.node(0).isDown = true
    const [report] = await all.client.scrub({ nodes: [all.cluster.node(0).peerId] })
    expect(report?.error?.message).to.equal('connection refused')
  })
})
