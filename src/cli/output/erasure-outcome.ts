import type { JoinedReport } from '../../chain/index.js'

/** An erasure can't be finished at present, because a lock or a setting keeps data. The command exits with 2. */
export class DataKeptError extends Error {
  override readonly name = 'DataKeptError'
}

/** @throws unless the report is done: a `DataKeptError` if only kept data is left */
export function exitUnlessDone ({ state }: JoinedReport): void {
  if (state === 'kept') {
    throw new DataKeptError('the erasure has destroyed all that it can, and the report lists what is kept')
  }
  if (state === 'your action') {
    throw new Error("the erasure isn't done until someone has taken the actions that the report lists")
  }
  if (state === 'in progress') {
    throw new Error('the erasure is still in progress')
  }
}
