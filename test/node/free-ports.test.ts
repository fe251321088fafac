import { randomInt } from 'node:crypto'
import { expect } from 'chai'
import { freePorts, portsFrom } from '../../src/node/start/free-ports.js'

describe('free ports', () => {
  it('are not returned again before their nodes have started', async () => {
    // by chance alone, two such lists would have about 12 ports in common
    const ports = [...await freePorts(400), ...await freePorts(400)]

    expect(new Set(ports).size).to.equal(800)
  })

  it('are the preferred ports for only one of two testnets that start concurrently', async () => {
    const port = randomInt(12_000, 15_000) // Other tests use higher ports.
    const started = new AbortController()
    const first = await portsFrom(port, 2, started.signal)
    const second = await portsFrom(port, 2, started.signal)
    started.abort()
    const restarted = new AbortController()
    const later = await portsFrom(port, 2, restarted.signal)
    restarted.abort()

    expect(first).to.deep.equal([port, port + 1])
    expect(new Set([...first, ...second]).size).to.equal(4)
    expect(later).to.deep.equal(first)
  })
})
