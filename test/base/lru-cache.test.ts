import { expect } from 'chai'
import { lruCache } from '../../src/base/lru-cache.js'

describe('an LRU cache', () => {
  it('evicts the least recently used entry, and reports only evicted entries', () => {
    const dropped: Array<[number, string]> = []
    const map = lruCache<string, number>(2, (value, key) => {
      dropped.push([value, key])
    })
    map.set('a', 1).set('b', 2)
    expect(map.get('a')).to.equal(1)
    map.set('c', 3)
    expect([...map]).to.deep.equal([['c', 3], ['a', 1]])
    map.set('a', 4).set('d', 5)
    expect([...map]).to.deep.equal([['d', 5], ['a', 4]])
    map.delete('a')
    map.clear()
    expect(dropped).to.deep.equal([[2, 'b'], [3, 'c']])
  })

  it('can be read without counting as a use, and stores nothing for a missing key', () => {
    const map = lruCache<string, number>(2)
    map.set('a', 1).set('b', 2)
    expect([map.peek('a'), map.peek('c'), map.get('c')]).to.deep.equal([1, undefined, undefined])
    map.set('c', 3)
    expect([...map.keys()]).to.deep.equal(['c', 'b'])
  })

  it('evicts the oldest entry on request, as long as there is one', () => {
    const map = lruCache<string, number>(2)
    map.set('a', 1)
    map.pop()
    map.pop()
    expect(map.size).to.equal(0)
  })
})
