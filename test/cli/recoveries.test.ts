import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { RECOVERY_KEY } from '../client/fake-log.js'
import { FakeShell } from './support.js'
import type { Recovery } from '../../src/chain/index.js'
import type { FakeLog } from '../client/fake-log.js'

describe('the commands on a recovered stream', () => {
  let shell: FakeShell
  let log: FakeLog

  beforeEach(async () => {
    shell = new FakeShell()
    shell.cwd = await mkdtemp(join(tmpdir(), 'catenary-recoveries-'))
    await shell.run('stream create orders')
    await shell.run('append orders', 'kept\n')
    await shell.run('append orders', 'lost\n')
    log = [...shell.cluster.logs.values()][0]!
  })
  afterEach(async () => {
    await rm(shell.cwd, { recursive: true })
  })

  async function recover (key?: string): Promise<Recovery> {
    const recovery = await log.recover(1, undefined, key)
    await shell.run(`append orders${key == null ? '' : ` --trust-key ${key}`}`, 'new\n')

    return recovery
  }

  it('list the recovery', async () => {
    const { id, timestamp, resumeAt } = await recover()

    for (const command of ['stream info orders', 'stream verify orders']) {
      expect((await shell.run(command)).stdout).to.include(`${id}: cut at height 1, continued at ${resumeAt}`)
      expect(JSON.parse((await shell.run(`${command} --json`)).stdout).recoveries)
        .to.deep.equal([{ id, number: 0, key: RECOVERY_KEY, timestamp, cut: 1, resumeAt }])
    }
  })

  it('verify a proof only with the id of its recovery, and with trust in a new key', async () => {
    const key = shell.cluster.node(0).peerId
    const { id, resumeAt } = await recover(key)
    await writeFile(join(shell.cwd, 'p.json'), (await shell.run(`prove orders ${resumeAt} --trust-key ${key}`)).stdout)
    const verify = `verify-proof p.json --stream ${log.stream}`

    expect(await shell.run(`${verify} --recovery ${id}`)).to.include({ code: 1 })
      .and.have.property('stderr').that.includes('--trust-key')
    expect(await shell.run(`${verify} --trust-key ${key}`)).to.include({ code: 1 })
      .and.have.property('stderr').that.includes(`Recovery ${id} is not accepted`)
    expect(await shell.run(`${verify} --trust-key ${key} --recovery ${id}`)).to.include({ code: 0 })
      .and.have.property('stdout').that.includes(`recovery  ${id}`)
    expect(await shell.run(`${verify} --recovery yesterday`)).to.include({ code: 2 })
  })

  it('verify proofs with the peer id of the key that has signed their recovery, and print what it has lost', async () => {
    const key = shell.cluster.node(0).peerId
    const prove = async (file: string, what: string): Promise<void> =>
      await writeFile(join(shell.cwd, file), (await shell.run(`prove orders ${what} --trust-key ${key}`)).stdout)
    await prove('kept.json', '0')
    await prove('lost.json', '1')
    const { id, resumeAt } = await recover(key)
    await prove('all.proofs', '--from start')
    const verify = async (files: string, accepted = key): ReturnType<FakeShell['run']> =>
      await shell.run(`verify-proof ${files} --stream ${log.stream} --recovery-key ${accepted}`)

    for (const files of ['all.proofs', 'kept.json all.proofs']) {
      expect(await verify(files)).to.include({ code: 0 })
        .and.have.property('stdout').that.includes(`recovery  ${id}: cut at height 1, continued at ${resumeAt}`)
    }
    expect(await verify('lost.json all.proofs')).to.include({ code: 1 })
    expect(await verify('all.proofs', RECOVERY_KEY)).to.include({ code: 1 })
    expect(await verify('all.proofs', 'operator.key')).to.include({ code: 2 })
  })

  it('continue a published log with the id, and count its lost entries', async () => {
    const publish = 'publish orders public --origin example.com/orders --once'
    await shell.run(publish)
    const { id } = await recover()

    expect(await shell.run(publish)).to.include({ code: 1 })
    expect(await shell.run(`${publish} --recovery ${id}`)).to.include({ code: 0 })
    expect((await shell.run('stream verify orders --log public')).stdout).to.include(
      '1 entry in it could not be compared'
    )
  })

  it('report a published log that declares entries lost which the recovery has kept', async () => {
    await shell.run('publish orders public --origin example.com/orders --once')
    await recover()
    const verifyWith = async (...listed: object[]): Promise<string> => {
      await writeFile(join(shell.cwd, 'public/recoveries.json'), JSON.stringify(listed))
      return (await shell.run('stream verify orders --log public')).stdout
    }
    const warning = 'not checked: whether the records from height 0 on were rewritten'

    expect(await verifyWith()).to.include('verified the log').and.not.include(warning)
    expect(await verifyWith({ id: log.stream, index: 0, from: 0, end: 2, resumeAt: 9 })).to.include(warning)
  })

  it('show and replace the recovery keys, and warn if one is revoked', async () => {
    const key = shell.cluster.node(1).peerId

    expect(await shell.run('cluster recovery-keys')).to.include({ code: 0, stdout: `${RECOVERY_KEY}\n` })
    expect(await shell.run(`cluster recovery-keys ${key}`)).to.include({ code: 0, stdout: `${key}\n` })
      .and.have.property('stderr').that.includes(`former keys: ${RECOVERY_KEY}`)
    expect((await shell.run('cluster recovery-keys nobody')).stderr).to.include('no key has the name nobody')
    expect((await shell.run(`revoke ${RECOVERY_KEY} *`)).stderr).to.include('is still a recovery key')
    expect((await shell.run(`revoke ${key} *`)).stderr).not.to.include('recovery key')
  })
})
