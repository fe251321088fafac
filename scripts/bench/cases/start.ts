/**
 * What a process costs before it does anything: what an import loads, and what a command needs from the shell and back.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '../../../src/api/connect.js'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { cpuMsOf, MAIN } from '../harness/command.js'
import { SELF } from '../harness/figure.js'
import { median } from '../harness/statistics.js'
import type { BenchCase } from '../harness/case.js'

const importing = (...names: readonly string[]): readonly string[] => [
  '--input-type=module',
  '--eval',
  names.map(name => `import '${name}'`).join('\n')
]

/** what runs, what it is compared with, and how many times as much it may cost, as the project wants it */
const PROGRAMS = {
  'bare Node': { args: importing() },
  'libp2p with TCP and yamux, imported': { args: importing('libp2p', '@libp2p/tcp', '@libp2p/yamux') },
  'catenary, imported': { args: importing('catenary'), beside: 'libp2p with TCP and yamux, imported', goal: 1.5 },
  'catenary --help': { args: [MAIN, '--help'], beside: 'bare Node', goal: 2 },
  'catenary --version': { args: [MAIN, '--version'], beside: 'bare Node', goal: 2 },
  'catenary append, one line': {
    args: [MAIN, 'append', 'lines'],
    beside: 'libp2p with TCP and yamux, imported',
    goal: 2.5
  }
} satisfies Record<string, { readonly args: readonly string[], readonly beside?: string, readonly goal?: number }>

export const start: BenchCase = {
  name: 'start',
  summary: 'CPU time of an import and of a command, compared with that of bare Node and of libp2p',

  async run ({ runs, report }) {
    const folder = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
    const testnet = await startTestnet({ nodes: 1, data: join(folder, 'data') })
    try {
      await using client = await connect({ peers: testnet.peers })
      await client.createStream('lines')
      const times = new Map<string, number[]>(Object.keys(PROGRAMS).map(name => [name, []]))
      for (let run = 0; run <= runs; run++) {
        for (const [name, { args }] of Object.entries(PROGRAMS)) {
          const cpuMs = await cpuMsOf(args, testnet.peers)
          if (run > 0) {
            times.get(name)!.push(cpuMs)
          }
        }
      }

      for (const [name, program] of Object.entries(PROGRAMS)) {
        const common = { case: 'start', setting: name, subject: SELF }
        report.add({ ...common, unit: 'ms of CPU', runs: times.get(name)! })
        if ('beside' in program) {
          const of = median(times.get(program.beside)!)
          report.add({
            ...common,
            unit: `times ${program.beside}`,
            runs: times.get(name)!.map(ms => ms / of),
            goals: [{ atMost: program.goal }]
          })
        }
      }
    } finally {
      await testnet.stop()
      await rm(folder, { recursive: true, force: true })
    }
  }
}
