import { Presets, SingleBar } from 'cli-progress'
import type { Output, Terminal } from './terminal.js'

/** A progress bar on standard error, if that is a terminal. */
export class Progress {
  readonly #bar: SingleBar | undefined

  /** @param total - 0 if unknown */
  constructor (terminal: Terminal, output: Output, format: string, total: number) {
    if (output.isJson || terminal.stderr.isTTY !== true) {
      return
    }

    this.#bar = new SingleBar({
      format,
      stream: terminal.stderr,
      hideCursor: true,
      clearOnComplete: true,
      etaBuffer: 100
    }, Presets.shades_classic)
    this.#bar.start(total, 0)
  }

  /** @param values - of other placeholders in the format */
  update (value: number, total?: number, values?: Readonly<Record<string, string>>): void {
    if (total != null) {
      this.#bar?.setTotal(total)
    }
    this.#bar?.update(value, values)
  }

  stop (): void {
    this.#bar?.stop()
  }
}
