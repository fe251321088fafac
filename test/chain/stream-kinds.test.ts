import { expect } from 'chai'
import { governingName, kindOf, parentOf } from '../../src/chain/index.js'

describe('the kind of a stream', () => {
  for (
    const [name, kind, parent, governing] of [
      ['orders/3', 'user', undefined, 'orders/3'],
      ['/pipelines/copy', 'user', undefined, '/pipelines/copy'],
      ['catalog', 'catalog', undefined, 'catalog'],
      ['orders/3/groups/billing', 'group', 'orders/3', 'orders/3'],
      ['orders/groups/compacted', 'group', 'orders', 'orders'],
      ['orders/groups/transactions-1', 'group', 'orders', 'orders'],
      ['orders/pipelines/copy/groups/billing', 'group', 'orders/pipelines/copy', 'orders/pipelines/copy'],
      ['/groups/kafka-1', 'group', '', ''],
      ['orders/pipelines/compacted', 'pipeline', 'orders', 'orders/pipelines/compacted'],
      ['orders/compacted', 'companion', 'orders', 'orders'],
      ['/groups/transactions-1', 'coordinator', '', '']
    ] as const
  ) {
    it(`is ${kind} for ${name}`, () => {
      expect([kindOf(name).name, parentOf(name), governingName(name)]).to.deep.equal([kind, parent, governing])
    })
  }
})
