import { expect } from 'chai'
import { LeaseLostError } from '../../../src/base/errors.js'
import { groupOf } from '../../client/fake-group.js'
import { setup } from '../../client/support.js'

describe('a consumer group', () => {
  it('leaves no unhandled rejection when it is stopped, whatever its handler and `onError` throw', async () => {
    const left: unknown[] = []
    const note = (err: unknown): void => {
      left.push(err)
    }
    process.on('unhandledRejection', note)
    const all = await setup()
    all.log.put([Buffer.from('x')])
    groupOf(all)
    const stop = new AbortController()
    await all.stream.group('billing').consume(async () => {
      stop.abort()
      await new Promise(resolve => {
        setImmediate(resolve)
      })
      throw new Error('the handler failed')
    }, {
      concurrency: 2,
      signal: stop.signal,
      onError: err => {
        throw err
      }
    })
    await all.client.close()
    await new Promise(resolve => {
      setImmediate(resolve)
    })
    process.off('unhandledRejection', note)

    expect(left).to.deep.equal([])
  })

  it('fails with what `onError` throws, also while it waits for more blocks', async () => {
    const all = await setup()
    all.log.put([Buffer.from('x')])
    groupOf(all)
    const failure = new Error('the handler failed')
    const consuming = all.stream.group('billing').consume(() => {
      throw failure
    }, {
      concurrency: 2,
      onError: err => {
        throw err
      }
    })

    expect(await consuming.catch((err: unknown) => err)).to.equal(failure)
    await all.client.close()
  })

  for (
    const [what, isTaken] of [
      ['is done if no other member has the block by then', false],
      ['is reported to `onError` if another member has the block by then', true]
    ] as const
  ) {
    it(`of a handler that takes longer than \`maxHandleMs\` ${what}`, async () => {
      const all = await setup()
      all.log.put([Buffer.from('x')])
      const [failed, done, refused] = [
        Promise.withResolvers<void>(),
        Promise.withResolvers<void>(),
        Promise.withResolvers<unknown>()
      ]
      const settled: string[] = []
      groupOf(all, ({ how, runs }) => {
        settled.push(how)
        ;(how === 'failed' ? failed : done).resolve()
        return how === 'done' && isTaken ? runs : []
      })
      const stop = new AbortController()
      const consuming = all.stream.group('billing').consume(async () => {
        await failed.promise
      }, { maxHandleMs: 1, signal: stop.signal, onError: refused.resolve })
      await done.promise
      if (isTaken) {
        const err = await refused.promise
        expect(err).to.be.instanceOf(LeaseLostError)
        expect((err as LeaseLostError).reason).to.match(/maxHandleMs, 1 ms/)
      }
      stop.abort()
      await consuming
      await all.client.close()

      // the block may have been delivered again meanwhile
      expect(settled.slice(0, 2)).to.deep.equal(['failed', 'done'])
    })
  }

  it('delivers a block again whose handler has returned because its signal was aborted', async () => {
    const all = await setup()
    all.log.put([Buffer.from('x')])
    const settled: string[] = []
    groupOf(all, ({ how }) => {
      settled.push(how)
      return []
    })
    const stop = new AbortController()
    const refused: unknown[] = []
    await all.stream.group('billing').consume(async ({ signal }) => {
      await new Promise(resolve => {
        signal.addEventListener('abort', resolve)
      })
    }, {
      maxHandleMs: 1,
      signal: stop.signal,
      onError: err => {
        refused.push(err)
        stop.abort()
      }
    })
    await all.client.close()

    expect(refused).to.have.lengthOf(1)
    expect(settled).not.to.include('done')
  })
})
