/** Preloaded into a node: its wall clock is ahead by as many ms as the file `NEMESIS_CLOCK` says. */
import { readFileSync } from 'node:fs'

const READ_EVERY_MS = 100

const { now } = Date
let aheadMs = 0

function read (): void {
  aheadMs = Number(readFileSync(process.env.NEMESIS_CLOCK!, 'utf8'))
}

read()
setInterval(read, READ_EVERY_MS).unref()
Date.now = () => now() + aheadMs
globalThis.Date = new Proxy(Date, {
  construct: (target, args, subclass) =>
    Reflect.construct(target, args.length === 0 ? [Date.now()] : args, subclass) as Date
})
