/** The parts of a node that the HTTP API uses. */
import type { Access } from '../../access/access.js'
import type { ClockCheck } from '../../actors/maintenance/clock-check.js'
import type { StreamHeads } from '../../actors/sealed/stream-heads.js'
import type { Clock } from '../../base/clock.js'
import type { Events } from '../../base/events.js'
import type { ClusterLevel } from '../../base/level.js'
import type { Logger } from '../../base/log.js'
import type { Meter } from '../../base/meter.js'
import type { Height, VerifySignature } from '../../chain/index.js'
import type { CoreClient } from '../../client/core-client.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { CatalogStream } from '../../node/components/catalog-stream.js'
import type { CatchUpGate } from '../../node/components/catch-up-gate.js'
import type { StreamCreator } from '../../node/services/stream-creator.js'
import type { Admission } from '../../protocols/wire/admission.js'
import type { Authenticator } from '../logins/authenticator.js'

/**
 * How long a request waits for an election, a quota or memory, in ms. The wait is long, because some clients of the
 * protocol never repeat a request. It ends before the 30 s after which many proxies give up.
 */
export const WAIT_MS = 25_000

export interface HttpRuntime {
  /** peer id of this node */
  readonly self: string
  readonly access: Access
  readonly admission: Admission
  readonly authenticator: Authenticator
  readonly catalog: Pick<
    CatalogActor,
    'byNameOrAlias' | 'byStream' | 'end' | 'firstErasedIn' | 'lastDue' | 'partitionCount' | 'rules'
  >
  readonly clusterLevel: ClusterLevel
  readonly catalogStream: Pick<CatalogStream, 'catchUp' | 'recheck' | 'submit'>
  readonly catchUpGate: Pick<CatchUpGate, 'passed'>
  readonly clockCheck: Pick<ClockCheck, 'compareIfUnknown'>
  readonly heads: Pick<StreamHeads, 'mayHaveEnded' | 'of'>
  /** a client with the node's key, which may read everything. So each route has to check its caller's permission */
  readonly client: CoreClient
  readonly creator: Pick<StreamCreator, 'create'>
  readonly events: Pick<Events<{ 'erasure:due': Height, 'caches:drop': unknown }>, 'on'>
  readonly verify: VerifySignature
  readonly clock: Clock
  readonly meter: Meter
  readonly log: Logger
}
