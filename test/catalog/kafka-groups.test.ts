import { expect } from 'chai'
import { ALICE, apply, BOB, closedCatalog, grant, OPERATOR, STRANGER, streamNamed } from './commands.js'

describe('the permission for a Kafka group', () => {
  it('is granted by operators and admins of a prefix, but not by the admin of a stream with the same name', () => {
    const state = closedCatalog()
    apply(
      state,
      streamNamed(OPERATOR, 'payments'),
      grant(OPERATOR, ALICE, 'admin', 'payments'),
      grant(OPERATOR, BOB, 'admin', 'pay*')
    )
    const granted = apply(
      state,
      ...[ALICE, BOB, OPERATOR].map(author => grant(author, STRANGER, 'join', 'payments')),
      grant(BOB, STRANGER, 'join', 'billing')
    )

    expect(granted.map(err => err?.name)).to.deep.equal(['NotAllowedError', undefined, undefined, 'NotAllowedError'])
  })
})
