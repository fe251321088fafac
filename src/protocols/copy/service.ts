import type { CopiedSegment, CopyRequest } from './copy.pb.js'

export type { CopyRequest }

export type CopyEvent =
  | ({ readonly type: 'segment' } & CopiedSegment)
  /** frames and packs, with at most `FRAME_BYTES_MAX` bytes of frames or one large frame */
  | { readonly type: 'frames', readonly bytes: Uint8Array }

export interface CopyService {
  /** Yields a sealed segment's frames. @throws {UnknownSegmentError} if the node doesn't hold it, or it isn't sealed */
  copy(request: CopyRequest, caller: string, signal: AbortSignal): AsyncIterable<CopyEvent>
}
