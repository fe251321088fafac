import { spawn } from 'node:child_process'
import { createWriteStream } from 'node:fs'
import { createInterface } from 'node:readline'

/** how `take` describes a container that has ended by SIGKILL */
export const KILLED = 'exited with 137'
const STATUS = '.status.containerStatuses[0]'
const FIELDS = [
  '.metadata.name',
  `${STATUS}.containerID`,
  `${STATUS}.restartCount`,
  `${STATUS}.state.terminated.exitCode`
]

/**
 * Watches the nodes' containers, and saves their logs. Clients survive most crashes, and a pod that is replaced forgets
 * them, so neither lost blocks nor a look at the pods afterwards would reveal them.
 */
export class CrashWatch {
  readonly #crashes = new Map<string, string>()
  readonly #containers = new Set<string>()

  /** Starts watching. The API server ends a watch after half an hour or more, so it is then started again. */
  start (): void {
    const watch = spawn('kubectl', [
      ...'get pods --watch --selector app.kubernetes.io/name=catenary'.split(' '),
      `--output=jsonpath=${FIELDS.map(field => `{${field}}`).join(',')}{"\\n"}`
    ], { stdio: ['ignore', 'pipe', 'inherit'] })
    watch.once('exit', () => {
      this.start()
    })
    createInterface(watch.stdout).on('line', line => {
      const [pod = '', container = '', restarts, exitCode] = line.split(',')
      if (Number(exitCode) > 0) {
        this.#crashes.set(pod, `exited with ${exitCode}`)
      } else if (Number(restarts) > 0) {
        this.#crashes.set(pod, 'was restarted')
      }
      if (container !== '' && !this.#containers.has(container)) {
        this.#containers.add(container)
        saveLog(pod)
      }
    })
  }

  /** Returns how containers have failed since the last call, by pod. */
  take (): Map<string, string> {
    const crashes = new Map(this.#crashes)
    this.#crashes.clear()

    return crashes
  }
}

/** The kubelet deletes a pod's log together with the pod. */
function saveLog (pod: string): void {
  spawn('kubectl', ['logs', '--follow', pod], { stdio: ['ignore', 'pipe', 'ignore'] }).stdout
    .pipe(createWriteStream(`/var/log/${pod}.log`, { flags: 'a' }))
}
