import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { needs } from '../needs.js'
import { snippetsOf, WITHOUT_ADDON } from '../docs/snippets.js'
import type { Client } from '../../src/api/surface.js'

const ROOT = join(import.meta.dirname, '../../..')
const CATENARY = `"${process.execPath}" ${WITHOUT_ADDON.join(' ')} "${join(ROOT, 'dist/src/bin/catenary.js')}"`
/** matches a stream's id or a token, whole or shortened */
const ID = /\bb[a-z2-7]{12,}…?(?:\.b[a-z2-7]{12,}…?)?/g
/** commands of the tour that run until they are killed, or whose output depends on the machine */
const NOT_RUN = /catenary (testnet|status|consume)\b/

/** Replaces what differs from run to run: ids, times, durations, the number of signers and the width of columns. */
function generalized (output: string): string {
  return output
    .replaceAll(ID, 'ID')
    .replaceAll(/(signed by 12D3KooW.*\n?)+/g, 'signed by NODES\n')
    .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z|\b\d{16}\b/g, 'TIME')
    .replaceAll(/in [\d.]+ s\b( \(.*\/s\))?/g, 'in DURATION')
    .replaceAll(/by [23] /g, 'by MOST ')
    .replaceAll(/epoch \d+/g, 'epoch N')
    .replaceAll(/ +/g, ' ')
    .replaceAll(/ $/gm, '')
    .trim()
}

describe('the shell commands in the documents', () => {
  let cluster: LocalCluster
  let client: Client
  let cwd: string

  before(async function () {
    needs(this, 'a Unix shell')
    cwd = await mkdtemp(join(tmpdir(), 'catenary-shell-'))
    cluster = await LocalCluster.start(3)
    client = await cluster.connect()
  })
  after(async () => {
    await cluster?.stop()
    await (cwd && rm(cwd, { recursive: true }))
  })

  /** Returns what a command line prints to the terminal. @param until - when this resolves, Ctrl-C is pressed */
  async function enter (line: string, until?: () => Promise<void>): Promise<string> {
    const script = `exec 2>&1; ${until == null ? '' : 'exec '}${line.replaceAll(/(npx )?catenary /g, `${CATENARY} `)}`
    const shell = spawn('sh', ['-c', script], {
      cwd,
      env: {
        ...process.env,
        CATENARY_PEERS: cluster.file.nodes.flatMap(({ addresses }) => addresses).join(),
        CATENARY_KEY: join(cluster.dir, 'operator.key')
      },
      stdio: ['ignore', 'pipe', 'inherit'],
      timeout: 60_000 // A broken command may wait forever, and must not outlive the tests.
    })
    const [output] = await Promise.all([
      shell.stdout.toArray(),
      once(shell, 'close'),
      until?.().finally(() => shell.kill('SIGINT'))
    ])

    return output.join('')
  }

  async function untilPiped (): Promise<void> {
    const [jobs, lengths] = await Promise.all([client.openStream('jobs'), client.openStream('lengths')])
    await eventually(
      'the pipeline has caught up',
      async () => (await lengths.poll()).length === (await jobs.poll()).length
    )
  }

  it('print what the tour shows', async function () {
    this.timeout(360_000)
    const page = await readFile(join(ROOT, 'docs/learn/tour.md'), 'utf8')
    const steps = [...page.matchAll(/^\$ (.*)\n((?:(?!\$ |```).*\n)*)/gm)].filter(([, line]) => !NOT_RUN.test(line!))
    /** the ids of this run, by those on the page */
    const ids = new Map<string, string>()
    const [printed, expected]: [string[], string[]] = [[], []]
    expect(steps).to.have.length.above(15)

    for (const [, line, shown] of steps as Array<string[]> as Array<[string, string, string]>) {
      const output = await enter(line.replaceAll(ID, id => ids.get(id)!), shown.includes('^C') ? untilPiped : undefined)
      // the tour leaves out the confirmations that it has shown before
      const omitted = shown.trim() === '' ? /^(created \w+\nID|appended 2 blocks at heights 0 to 1 in DURATION)$/ : ''
      printed.push(`$ ${line}\n${generalized(output).replace(omitted, '')}`)
      expected.push(`$ ${line}\n${generalized(shown.replace('^C', ''))}`)
      shown.match(ID)?.forEach((id, index) => ids.set(id, output.match(ID)![index]!))
    }
    expect(printed.join('\n')).to.equal(expected.join('\n'))
  })

  it('back up a stream and prove its contents, as in the guide', async () => {
    const [copy, prove] = ['read orders --binary', 'append orders orders.csv --proof'].map(start =>
      snippetsOf('docs/reference/guide.md', 'sh').find(code => code.startsWith(`catenary ${start}`))!.replaceAll(
        'orders',
        'sales'
      )
    )
    await writeFile(join(cwd, 'sales.csv'), 'book,20\napple,1\n')
    const id = (await enter('catenary stream create sales')).match(ID)![0]

    expect(generalized(await enter(prove!.replace(/bjhse…/, id)))).to.equal([
      'appended 2 blocks at heights 0 to 1 in DURATION',
      'wrote a proof of the appended blocks to sales.proof.json, signed by MOST shards in epoch N',
      'sales.proof.json is valid: 2 blocks of sales, stored by MOST of 3 shards',
      'data sales.csv matches',
      'stream ID',
      'block height 0, TIME, 7 bytes, ID',
      ' {"data":"book,20"}',
      'block height 1, TIME, 7 bytes, ID',
      ' {"data":"apple,1"}',
      'committed below height 2, in epoch N of segment 0',
      'signed by NODES'
    ].join('\n'))
    expect(generalized(await enter(copy!))).to.equal(
      'created restored\nID\nappended 2 blocks at heights 0 to 1 in DURATION'
    )
    expect(await enter('catenary read restored')).to.equal('book,20\napple,1\n')
  })
})
