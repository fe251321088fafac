/** Runs the loads of `librdkafka.py`. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Testnet } from '../../../src/cli/testnet/testnet.js'

const PYTHON_SCRIPT = fileURLToPath(new URL('../../../../scripts/bench/peers/librdkafka.py', import.meta.url))

const execute = promisify(execFile)

/** Runs a command of the script, and returns its output. `amount` is in the command's unit, usually seconds. */
export async function runPython (
  python: string,
  command: string,
  testnet: Testnet,
  topic: string,
  amount: number
): Promise<string> {
  const args = [PYTHON_SCRIPT, command, testnet.kafkaServers.join(), topic, `${amount}`]

  return (await execute(python, args, { maxBuffer: Infinity })).stdout
}

/** Returns a Python that has confluent-kafka; undefined if there is none. */
export async function pythonWithKafka (): Promise<string | undefined> {
  for (const python of ['python3', '/usr/bin/python3']) {
    if (await isInstalled(python, ['-c', 'import confluent_kafka'])) {
      return python
    }
  }

  return undefined
}

export async function isInstalled (program: string, args: readonly string[]): Promise<boolean> {
  return await execute(program, args).then(() => true, () => false)
}
