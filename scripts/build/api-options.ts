/**
 * All options of the functions that most programs call. `npm run reference` generates this page from the source.
 * Times are in milliseconds and sizes in bytes, unless a name says otherwise.
 *
 * @module Options
 */
export type { ConnectOptions } from '../../src/api/connect.js'
export type {
  AppendOptions,
  ConsumeBatchOptions,
  ConsumeOptions,
  CreateStreamOptions,
  OpenStreamOptions,
  FetchOptions,
  GroupOptions,
  PipeOptions,
  GetOptions,
  PutOptions,
  StreamOptions,
  StreamSettings,
  WriterOptions
} from '../../src/api/surface.js'
