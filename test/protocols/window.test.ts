import { expect } from 'chai'
import { ProtocolError } from '../../src/base/errors.js'
import { ReceiveWindow, SendWindow, WINDOW_BYTES } from '../../src/protocols/wire/window.js'
import { settle } from './world.js'

describe('windows', () => {
  it('is open as long as a byte is left, and the last message may exceed it', () => {
    const window = new SendWindow(100)

    expect(window.take(99)).to.equal(true)
    expect(window.take(50)).to.equal(true)
    expect(window.take(1)).to.equal(false)
    expect(window.bytes).to.equal(-49)
  })

  it('opens once the excess is granted, and not before', async () => {
    const window = new SendWindow(100)
    window.take(150)
    let opened = false
    const openProof = window.opened().then(() => {
      opened = true
    })

    window.grant(50)
    await settle()
    expect(opened).to.equal(false)
    window.grant(1)
    await openProof
    expect(window.take(1)).to.equal(true)
  })

  it('accepts no more credit than was used', () => {
    const window = new SendWindow(100)
    window.take(30)

    expect(() => {
      window.grant(31)
    }).to.throw(ProtocolError, 'credit is 31, and 30 bytes were sent')
    window.grant(30)
    expect(window.bytes).to.equal(100)
  })

  it('wakes waiting senders when it ends, and lets no further sender wait', async () => {
    const window = new SendWindow(0)
    const waiting = window.opened()
    window.end()

    await waiting
    await window.opened()
  })

  it('grants again once a quarter of it is used up', () => {
    const window = new ReceiveWindow()

    expect(window.used(WINDOW_BYTES / 4 - 1)).to.equal(0)
    expect(window.used(1)).to.equal(WINDOW_BYTES / 4)
    expect(window.used(1)).to.equal(0)
  })
})
