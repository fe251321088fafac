/** The permission that the call of `bootstrap/1` needs. `bootstrap.proto` describes the call. */
import { defineCalls } from '../wire/calls.js'
import { BootstrapCall, BootstrapResult } from './bootstrap.pb.js'
import type { DialerOf, ServiceOf } from '../wire/calls.js'

export type { NodeStanding, ProvenStanding } from './bootstrap.pb.js'

export const BOOTSTRAP = defineCalls('/catenary/bootstrap/1', {
  between: 'anyone',
  requestBytesMax: 1024,
  // a cluster's file with hundreds of nodes
  answerBytesMax: 1024 * 1024 + 16 * 1024,
  maxConcurrent: 8,
  request: BootstrapCall,
  answer: BootstrapResult
}, {
  meet: { right: 'command', does: 'report', charge: 'budget' }
})

export type BootstrapService = ServiceOf<typeof BOOTSTRAP>
export type BootstrapDialer = DialerOf<typeof BOOTSTRAP>
