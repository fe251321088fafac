import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { withNodeNames } from '../../src/base/node-names.js'
import { shell, whyUnsafeName } from '../../src/base/shell.js'
import { needs } from '../needs.js'

describe('a suggested command', () => {
  it('only quotes the words that need it', () => {
    expect(shell`catenary read ${'orders/1'} --from ${7} ${[]} ${['--key', 'a b']}`)
      .to.equal("catenary read orders/1 --from 7 --key 'a b'")
  })

  it('gives a shell each name as it is', async function () {
    needs(this, 'a Unix shell')
    const printable = Array.from({ length: 94 }, (_, at) => `a${String.fromCharCode(0x21 + at)}`)
    const names = [...printable, '', '~', '#a', 'a b', '$(echo ran)', '`echo ran`', "';echo ran;'"]
    const { stdout } = await promisify(execFile)('sh', ['-c', shell`printf '%s\\n' ${names}`])

    expect(stdout.split('\n').slice(0, -1)).to.deep.equal(names)
  })

  it("keeps a node's peer id, which gets its name elsewhere", () => {
    const id = `12D3KooW${'a'.repeat(44)}`

    expect(withNodeNames(`catenary: ${id} is down. Run catenary node remove ${id} --force, or start ${id}`, () => 'n1'))
      .to.equal(`catenary: n1 (${id}) is down. Run catenary node remove ${id} --force, or start n1 (${id})`)
  })
})

describe('a new name', () => {
  it("is refused if quoting can't make it safe", () => {
    expect(['--help', 'orders*', 'a$(b)', 'a${b}', 'a`b`', "bob's", 'a\\b'].map(whyUnsafeName)).not.to.include(
      undefined
    )
    expect(['orders', '$all', 'eu:orders-1', 'a(b)', 'ada@example.com'].filter(whyUnsafeName)).to.deep.equal([])
  })
})
