import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { FetchSessions, SESSION_PARTITIONS_MAX } from '../../../src/features/kafka/fetch/fetch-sessions.js'
import type { RequestOf } from '../../../src/features/kafka/wire/apis.js'

describe('the fetch sessions of a node', () => {
  let sessions: FetchSessions<never>
  beforeEach(() => {
    sessions = new FetchSessions(systemClock)
  })

  /** Returns the session's id, or minus the error code. */
  function begin ({ signal }: AbortController, topic: string, count: number, sessionId = 0): number {
    const partitions = Array.from({ length: count }, (_, partition) => ({ partition, fetchOffset: 0 }))
    const request = {
      sessionId,
      sessionEpoch: Math.sign(sessionId),
      topics: [{ topic, partitions }],
      forgottenTopicsData: []
    }
    const fetching = sessions.begin(request as unknown as RequestOf<'Fetch'>, signal)

    return typeof fetching === 'number' ? -fetching : fetching.sessionId
  }

  it('have a limit on their partitions together, and give them back when they end', () => {
    const [large, small, late] = [new AbortController(), new AbortController(), new AbortController()]
    expect(begin(large, 'a', SESSION_PARTITIONS_MAX - 2)).to.be.greaterThan(0)
    const id = begin(small, 'a', 2)
    expect(begin(late, 'a', 1), 'it is served without a session').to.equal(0)

    expect(begin(small, 'b', 1, id)).to.equal(-KAFKA.fetchSessionIdNotFound)
    expect(begin(late, 'a', 3)).to.equal(0)
    expect(begin(late, 'a', 2)).to.be.greaterThan(0)
    expect(begin(late, 'a', 2), 'a new session replaces the old one').to.be.greaterThan(0)
    large.abort()
    expect(begin(small, 'a', 100)).to.be.greaterThan(0)
  })

  it('keep no name that a topic can not have', () => {
    const connection = new AbortController()

    expect(begin(connection, 'a'.repeat(250), 1)).to.equal(0)
    expect(begin(connection, 'a'.repeat(250), 1, begin(connection, 'a', 1))).to.equal(-KAFKA.fetchSessionIdNotFound)
  })
})
