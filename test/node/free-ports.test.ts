import { expect } from 'chai'
import { freePorts } from '../../src/node/start/free-ports.js'

describe('free ports', () => {
  it('are not returned again before their nodes have started', async () => {
    // by chance alone, two such lists would have about 12 ports in common
    const ports = [...await freePorts(400), ...await freePorts(400)]

    expect(new Set(ports).size).to.equal(800)
  })
})
