import { execFile, spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { mdnsSource } from '../../src/bootstrap/mdns.js'
import { somePeer } from '../protocols/world.js'
import { lacks } from '../needs.js'

const PROGRAM = fileURLToPath(new URL('mdns-program.js', import.meta.url))
/** a network of its own, with nothing but loopback, so that no other host receives its announcements */
const ALONE = [
  '--net',
  'sh',
  '-c',
  'ip link set lo up multicast on && ip route add 224.0.0.0/4 dev lo && exec "$0" "$@"'
]
const isPossible = spawnSync('unshare', [...ALONE, 'true']).status === 0

describe('nodes by multicast DNS', function () {
  it('are found, also at a new port, and those of other clusters are not', async function () {
    if (!isPossible) {
      lacks(this, 'network namespaces')
    }
    const { stdout } = await promisify(execFile)('unshare', [...ALONE, process.execPath, PROGRAM])
    const { found, all } = JSON.parse(stdout) as { found: string[], all: string[] }

    expect(found).to.deep.equal([4002, 5002].map(port => `/ip4/127.0.0.1/tcp/${port}/p2p/${somePeer(2)}`))
    expect(all).to.deep.equal(found.slice(1))
  })

  it('need a name that is valid in DNS', () => {
    expect(() => mdnsSource('mdns:a b')).to.throw(InvalidArgumentError, 'mdns:a b')
    expect(mdnsSource('mdns').name).to.equal('mdns')
  })
})
