/** Each kind of file that a command reads gives the same result, however it was saved. A wrong file costs little. */
import { execFile } from 'node:child_process'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { mkdtemp, open, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { JoinSecret } from '../../src/bootstrap/join-secret.js'
import { RECORD_LIST_LINES_MAX } from '../../src/cli/input/record-list.js'
import { readSecret } from '../../src/features/logins/password-vault.js'
import { readCertificate } from '../../src/features/logins/server/certificate-files.js'
import { CLUSTER_FILE, readClusterFile } from '../../src/node/start/cluster-file.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import { SAVED_FORMS } from '../cluster/saved-forms.js'
import { certify } from '../features/kafka/credentials.js'
import { needs } from '../needs.js'

const CATENARY = join(import.meta.dirname, '../../src/bin/catenary.js')
const SECRET = 'a secret that has enough characters\n'

describe('a file that a person has saved', () => {
  let cluster: LocalCluster
  let cwd: string
  let id: string
  let proof: string
  let httpPorts: number[]

  const run = async (line: string, input: string | Uint8Array = ''): ReturnType<typeof runCommand> =>
    await runCommand(cluster, line.split(' '), { cwd, input })
  const succeeds = async (line: string, input?: string | Uint8Array): Promise<string> => {
    const { code, stdout, stderr } = await run(line, input)
    expect(code, `${line}: ${stderr}`).to.equal(0)
    return stdout + stderr
  }
  const textOf = async (name: string): Promise<string> => await readFile(join(cwd, name), 'utf8')

  before(async () => {
    cwd = await mkdtemp(join(tmpdir(), 'catenary-saved-'))
    httpPorts = await freePorts(1)
    await writeFile(join(cwd, 'secret'), SECRET, { mode: 0o600 })
    cluster = await LocalCluster.start(1, { closed: true, httpPorts, passwordSecret: join(cwd, 'secret') })
    await succeeds('stream create orders')
    await succeeds('append orders --proof orders.proof', 'book\npen\n')
    id = (await (await cluster.operator()).openStream('orders')).id
    proof = (await run('prove orders 0 --seals seals.json')).stdout
    await writeFile(join(cwd, 'short.json'), proof)
    await succeeds('stream erase orders 1 --now --yes')
    await succeeds('stream erasures orders --wait --statement erased.json')
  })
  after(async () => {
    await Promise.all([cluster.stop(), rm(cwd, { recursive: true })])
  })

  for (const [index, [form, save]] of Object.entries(SAVED_FORMS).entries()) {
    const saved = async (text: string): Promise<string> => {
      await writeFile(join(cwd, 'saved'), save(text))
      return join(cwd, 'saved')
    }

    it(`in ${form} has the same lines`, async () => {
      const name = `people-${index}`
      const text = 'ada,Zoë\nbob,🦊\nada,\n'
      await succeeds(`stream create ${name} --key-index`)
      await saved(text)
      await succeeds(`append ${name} saved --key-separator , --tombstones --proof lines.proof`)
      await succeeds(`append ${name} --key-separator , --tombstones --id run`, save(text))
      const records = (await run(`read ${name} --json`)).stdout.trim().split('\n').map(line => JSON.parse(line))

      expect(records.map(({ key, value }) => [key, value]))
        .to.deep.equal([1, 2].flatMap(() => [['ada', 'Zoë'], ['bob', '🦊'], ['ada', undefined]]))
      await succeeds('verify-proof lines.proof --any-stream --input saved --key-separator , --tombstones')
      await saved('0\n\n 1 \n\n')
      expect(await succeeds(`stream erase ${name} --list saved --yes`)).to.contain('to erase: 2 records')
    })

    it(`in ${form} has the same proofs, seals and statements`, async () => {
      await saved(`${await textOf('orders.proof')}\n\n`)
      await succeeds(`verify-proof saved --stream ${id}`)
      await succeeds(`verify-proof saved saved --stream ${id}`)
      await saved(`${await textOf('seals.json')}\n`)
      await succeeds(`verify-proof short.json --seals saved --stream ${id}`)
      await saved(`${await textOf('erased.json')}\n`)
      await succeeds(`verify-proof saved --erasures --stream ${id}`)
    })

    it(`in ${form} has the same cluster and the same secrets`, async () => {
      const original = join(cluster.dir, CLUSTER_FILE)
      expect(await readClusterFile(await saved(`${await readFile(original, 'utf8')}\n`)))
        .to.deep.equal(await readClusterFile(original))

      expect(await readSecret(await saved(`${SECRET}\n`))).to.equal(SECRET.trim())
      expect((await JoinSecret.read(join(cwd, 'saved'))).key).to.equal((await JoinSecret.read(join(cwd, 'secret'))).key)
    })

    it(`in ${form} has the same policy of witnesses`, async () => {
      const publish = `publish orders public-${index} --origin example.com/orders --once --policy`
      await succeeds(`${publish} ${await saved('# no witness yet\n\nquorum none\n\n')}`)

      expect((await run(`${publish} ${await saved('\nquorum all\n')}`)).stderr)
        .to.contain('line "quorum all" is invalid: all is not defined above')
    })

    it(`in ${form} has the same certificate, key and CA`, async function () {
      needs(this, 'OpenSSL')
      const ca = await certify(cwd, `ca-${index}`, '/CN=ca')
      const own = await certify(cwd, `node-${index}`, '/CN=node', ca)
      const expected = await readCertificate(own, ca.cert)
      for (const file of [ca.cert, own.cert, own.key]) {
        await writeFile(file, save(`\n${await readFile(file, 'utf8')}\n`))
      }
      const { cert, key, ca: trusted } = await readCertificate(own, ca.cert)

      expect(new X509Certificate(cert).fingerprint256).to.equal(new X509Certificate(expected.cert).fingerprint256)
      expect(createPrivateKey(key).equals(createPrivateKey(expected.key))).to.equal(true)
      expect(trusted).to.equal(expected.ca)
    })
  }

  it('is refused if its UTF-16 is cut off', async () => {
    expect(await run('append orders', SAVED_FORMS['UTF-16LE']!('a').subarray(0, 3))).to.include({ code: 1 })
      .and.have.property('stderr').that.contains('is cut off or invalid')
  })

  it('gives the same password through a real pipe', async () => {
    const port = httpPorts[0]
    for (const [index, save] of Object.values(SAVED_FORMS).entries()) {
      const args = ['user', 'set', `u${index}`, '--peer', join(cluster.dir, CLUSTER_FILE)]
      const setting = promisify(execFile)(process.execPath, [
        CATENARY,
        ...args,
        '--key',
        join(cluster.dir, 'operator.key')
      ])
      setting.child.stdin!.end(save('pässword 1\n'))
      await setting
      const isAccepted = async (password: string): Promise<boolean> => {
        const headers = { authorization: `Basic ${Buffer.from(`u${index}:${password}`).toString('base64')}` }
        return (await fetch(`http://127.0.0.1:${port}/v1/stream/unknown`, { headers })).status !== 401
      }

      expect([await isAccepted('pässword 1'), await isAccepted('pässword 2')]).to.deep.equal([true, false])
    }
  })

  it('is refused at its limit if it is the wrong one', async () => {
    await using large = await open(join(cwd, 'large'), 'w')
    await large.writeFile(await textOf('erased.json'))
    await large.truncate(5 * 2 ** 30) // The rest is a hole, and more than one buffer or text can hold.
    await writeFile(join(cwd, 'nested'), '['.repeat(60_000_000))
    await writeFile(join(cwd, 'long'), '1\n'.repeat(RECORD_LIST_LINES_MAX + 1))
    const cases = [
      [`verify-proof large --erasures --stream ${id}`, 'more than 67108864 bytes'],
      [`verify-proof short.json --seals large --stream ${id}`, 'over the limit of 67108864 bytes'],
      [`verify-proof short.json --input large --stream ${id}`, 'do not match large'],
      [`verify-proof nested --stream ${id}`, 'more than 2097152 values'],
      ['stream erase orders --list large --yes', 'is too long for a height or a token'],
      ['stream erase orders --list long --yes', 'more than 250000 lines']
    ] as const

    for (const [line, message] of cases) {
      expect(await run(line)).to.include({ code: 1 }).and.have.property('stderr').that.contains(message)
    }
  })

  it('says what append --id has written before a line that fails', async () => {
    await succeeds('stream create prices --compact')
    const { code, stderr } = await run('append prices --id run --key-separator :', 'a:1\nb:2\nno key\nc:3\n')

    expect(code).to.equal(1)
    expect(stderr).to.contain('appended 2 records, and left out 0 repeats').and.contain('--skip-lines 3')
    expect(await succeeds('append prices --id run --key-separator : --skip-lines 3', 'a:1\nb:2\nno key\nc:3\n'))
      .to.contain('appended 1 record')

    const conflict = await run('append prices --id run --key-separator :', 'a:9\nb:2\nx:7\n')
    expect(conflict.stderr).to.contain('appended 1 record, and left out 1 repeat').and.contain('line 1 was refused')
  })

  it('is only readable by its owner if a command has written records into it', async () => {
    await succeeds('stream create keyed --key-index')
    await succeeds('table put keyed ada 1')
    await succeeds('table get keyed ada --proof ada.json')
    await succeeds('prove keyed --record-key ada --out ada')
    await succeeds('verify-proof ada.json --any-stream --out ada.value')

    for (const name of ['orders.proof', 'ada.json', 'ada', 'ada/0.json', 'ada.value']) {
      expect((await stat(join(cwd, name))).mode & 0o077, name).to.equal(0)
    }
  })
})
