/**
 * Runs the protocol's own suite against three nodes. Exactly the tests in `refused-tests.txt` must fail. Each of them
 * tests forks. The suite appends `/v1/stream/NAME` to its base, so all of that becomes a key of the stream `suite`.
 */
import { deepStrictEqual } from 'node:assert'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { npmPackage, SCRIPTS } from '../kafka-logins/programs.js'

const SUITE = '@durable-streams/server-conformance-tests'
const SUITE_VERSION = '0.3.6'
/** the origin that the suite's preflight request has */
const ORIGIN = 'https://example.com'
const TEST_TIMEOUT_MS = 60_000

interface Report {
  readonly testResults: ReadonlyArray<{
    readonly assertionResults: ReadonlyArray<
      { readonly fullName: string, readonly status: string, readonly failureMessages: readonly string[] }
    >
  }>
}

export async function checkConformance (folder: string): Promise<void> {
  const modules = join(npmPackage(SUITE, SUITE_VERSION), '../..')
  const settings = (): string[] => ['--http-api-origin', ORIGIN]
  const testnet = await startTestnet({ nodes: 3, data: join(folder, 'cluster'), httpApi: true, settings })
  try {
    const baseUrl = `${testnet.httpServers[0]}/v1/stream/suite`
    await symlink(modules, join(folder, 'node_modules'))
    await writeFile(
      join(folder, 'suite.test.mjs'),
      `import { runConformanceTests } from '${SUITE}'\nrunConformanceTests({ baseUrl: '${baseUrl}' })\n`
    )
    const options = ['--reporter=json', '--outputFile=report.json', `--testTimeout=${TEST_TIMEOUT_MS}`]
    const vitest = spawn(process.execPath, [join(modules, 'vitest/vitest.mjs'), 'run', ...options], {
      cwd: folder,
      stdio: ['ignore', 'ignore', 'inherit']
    })
    await once(vitest, 'exit')
  } finally {
    await testnet.stop()
  }

  const report = JSON.parse(await readFile(join(folder, 'report.json'), 'utf8')) as Report
  const tests = report.testResults.flatMap(({ assertionResults }) => assertionResults)
  const failed = tests.filter(({ status }) => status === 'failed')
  const passed = tests.filter(({ status }) => status === 'passed')
  const expected = (await readFile(join(SCRIPTS, 'http/refused-tests.txt'), 'utf8')).split('\n').filter(Boolean)
  for (const { fullName, failureMessages } of failed.filter(({ fullName }) => !expected.includes(fullName))) {
    console.log(`FAILED ${fullName}\n  ${failureMessages[0]?.split('\n')[0]}`)
  }
  console.log(
    `${SUITE} ${SUITE_VERSION}: ${passed.length} passed, ${failed.length} failed, ${expected.length} must fail`
  )
  deepStrictEqual(failed.map(({ fullName }) => fullName).sort(), expected.sort())
}
