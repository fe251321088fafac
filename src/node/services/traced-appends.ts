import type { Tracer } from '../../base/tracer.js'
import type { NodeAppendService } from './append-service.js'

/** Wraps an append service so that each traced append has a span from its arrival to its commit. */
export function tracedAppends (
  tracer: Tracer | undefined,
  service: NodeAppendService
): Pick<NodeAppendService, 'checkHead' | 'holdIds' | 'append' | 'place'> {
  return tracer == null ? service : {
    checkHead (request, peer) {
      // A pack that is refused here never reaches `append`, so it gets its span here.
      const refuse = (err: unknown): never => {
        if (request.traceparent != null) {
          tracer.begin('commit', { 'catenary.stream': request.stream }, request.traceparent)?.end(err)
        }
        throw err
      }
      try {
        return service.checkHead(request, peer)?.catch(refuse)
      } catch (err) {
        return refuse(err)
      }
    },
    holdIds: async (request, records) => await service.holdIds(request, records),
    place: async (request, peer) => await service.place(request, peer),
    async append (request, peer) {
      const { traceparent, stream } = request
      const span = traceparent == null
        ? undefined
        : tracer.begin(
          'commit',
          {
            'catenary.stream': stream,
            'catenary.records': request.frame.count,
            'catenary.bytes': request.frame.length
          },
          traceparent
        )
      try {
        const ack = await service.append(request, peer)
        span?.end()
        return ack
      } catch (err) {
        span?.end(err)
        throw err
      }
    }
  }
}
