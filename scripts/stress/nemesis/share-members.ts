/**
 * The share consumers in `share-members/`. Each takes the arguments `BROKERS TOPIC GROUP FILE`, and runs until it is
 * killed. A record's value lists an action for each delivery, as in `release accept`, and the last action is repeated.
 *
 * All members append to the same file, so its lines are in the order of time:
 *
 *   CLIENT PID started                        before it connects
 *   CLIENT PID got PARTITION:KEY:ACTION...    the records of a poll, before it acknowledges them
 *   CLIENT PID confirmed PARTITION...         the partitions for which these acknowledgements have succeeded
 */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { JVM, kafkaClassPath, pythonPackage } from '../../checks/kafka-logins/programs.js'

const SOURCES = join(import.meta.dirname, '../../../../scripts/stress/nemesis/share-members')

/** Downloads the clients, and compiles the members into a folder. This needs the machine's own network. */
export function buildShareMembers (folder: string): void {
  execFileSync('javac', ['-proc:none', '-cp', kafkaClassPath(), '-d', folder, join(SOURCES, 'Member.java')])
  execFileSync('go', ['-C', SOURCES, 'build', '-buildvcs=false', '-o', join(folder, 'member'), '.'])
  confluentKafka()
}

/** Returns the command for each client, once the members have been built. */
export function shareMemberCommands (folder: string): Record<string, readonly string[]> {
  const classPath = `${folder}:${kafkaClassPath()}`

  return {
    'franz-go': [join(folder, 'member')],
    java: ['java', ...JVM, '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn', '-cp', classPath, 'Member'],
    python: ['env', `PYTHONPATH=${confluentKafka()}`, 'python3', join(SOURCES, 'member.py')]
  }
}

function confluentKafka (): string {
  return pythonPackage('confluent-kafka', '2.17.0')
}
