// Runs the chosen jobs one after the other within a time limit, and stops at the first that fails.
import { expectedSeconds, isHanging } from './pace.js'
import { runInGroup } from './process-group.js'
import { installationOf } from './tools.js'
/** @import { Job, Table } from './jobs.js' */
/** @import { Timing } from './pace.js' */
/** @import { Choice } from './selection.js' */

/**
 * What has become of a job. `seconds` is missing if the job wasn't started.
 *
 * @typedef {object} Outcome
 * @property {Choice} choice
 * @property {'passed' | 'FAILED' | 'HUNG' | 'stopped' | 'no time'} state
 * @property {number} [seconds]
 */

const INSTALL = 'node --version && npm ci'

export class GateRun {
  /** @type {Outcome[]} */
  outcomes = []
  /** @type {Timing[]} */
  timings = []
  /** the time that `npm ci` and the installation of tools have taken */
  setupSeconds = 0
  #isInstalled = false
  #tools
  #limitSeconds
  #interrupted
  /** is aborted at the time limit, and by an interruption */
  #signal

  /**
   * @param {Table<Job>['tools']} tools
   * @param {number} limitSeconds - counted from the start of this process. It may be `Infinity`
   * @param {AbortSignal} interrupted - stops the current job, and fails the run
   */
  constructor (tools, limitSeconds, interrupted) {
    this.#tools = tools
    this.#limitSeconds = limitSeconds
    this.#interrupted = interrupted
    this.#signal = interrupted
    if (Number.isFinite(limitSeconds)) {
      const leftMs = Math.max(0, Math.floor(this.#leftSeconds() * 1000))
      this.#signal = AbortSignal.any([interrupted, AbortSignal.timeout(leftMs)])
    }
  }

  /**
   * Returns true if no job has failed, and each job of the kind `always` has ended in time.
   *
   * @param {readonly Choice[]} choices
   */
  async passes (choices) {
    for (const choice of choices) {
      const outcome = await this.#attempt(choice)
      this.outcomes.push(outcome)
      const isExcused = choice.cause !== 'always' && ['stopped', 'no time'].includes(outcome.state)
      if (this.#interrupted.aborted || (outcome.state !== 'passed' && !isExcused)) {
        return false
      }
    }

    return true
  }

  /**
   * @param {Choice} choice
   * @returns {Promise<Outcome>}
   */
  async #attempt (choice) {
    const { name, when, command, tools, seconds: tableSeconds } = choice.job
    const expected = expectedSeconds(choice.job, this.timings)
    // The run fails without a job of the kind `always`, so such a job is tried however little time is left.
    const fits = () => !this.#signal.aborted && (choice.cause === 'always' || expected <= this.#leftSeconds())
    if (!fits()) {
      return { choice, state: 'no time' }
    }

    console.log(`=== ${name}: ${command}`)
    const { commands, env } = installationOf(tools.map(tool => ({ name: tool, ...this.#tools[tool] })))
    if (await this.#install(commands, env) === 'failed') {
      return { choice, state: 'FAILED' }
    }
    if (!fits()) {
      return { choice, state: 'no time' }
    }

    const began = process.uptime()
    const result = await runInGroup(command, { env, signal: this.#signal })
    const seconds = process.uptime() - began
    if (result === 'stopped') {
      return { choice, seconds, state: !this.#interrupted.aborted && isHanging(seconds, expected) ? 'HUNG' : 'stopped' }
    }
    if (result === 'failed') {
      return { choice, seconds, state: 'FAILED' }
    }
    if (when === 'always' || when === 'turn') {
      this.timings.push({ name, tableSeconds, seconds })
    }

    return { choice, seconds, state: 'passed' }
  }

  /**
   * Installs a job's tools, and before the first job also the dependencies.
   *
   * @param {readonly string[]} toolCommands
   * @param {NodeJS.ProcessEnv} env
   */
  async #install (toolCommands, env) {
    const commands = this.#isInstalled ? toolCommands : [...toolCommands, INSTALL]
    if (commands.length === 0) {
      return 'passed'
    }
    this.#isInstalled = true
    const began = process.uptime()
    const result = await runInGroup(commands.join(' && '), { env, signal: this.#signal })
    this.setupSeconds += process.uptime() - began

    return result
  }

  #leftSeconds () {
    return this.#limitSeconds - process.uptime()
  }
}
