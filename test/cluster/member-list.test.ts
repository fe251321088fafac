import { expect } from 'chai'
import { MemberList } from '../../src/cluster/member-list.js'

const member = (
  peerId: string,
  zone = ''
): { peerId: string, incarnation: string, zone: string, addresses: string[] } => ({
  peerId,
  incarnation: '',
  zone,
  addresses: [`address of ${peerId}`]
})

describe("a cluster's members", () => {
  it('notify subscribers of a change once all of it can be read', () => {
    const members = new MemberList([member('a', 'left')])
    const seen: unknown[] = []
    const end = members.onChange(() => {
      seen.push([members.has('a'), members.zoneOf('a'), members.addressesOf('b'), members.cells().length])
    })

    members.set([member('b'), member('c')])
    end()
    members.set([])

    expect(seen).to.deep.equal([[false, undefined, ['address of b'], 2]])
    expect([members.has('b'), members.addressesOf('b')]).to.deep.equal([false, []])
  })
})
