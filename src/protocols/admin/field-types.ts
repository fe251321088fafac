/** The types of fields that only `admin.proto` has. */
import { isNodeName } from '../../chain/index.js'
import { Settings } from '../../chain/pb/descriptor.pb.js'
import { ProtocolError } from '../../base/errors.js'
import { NO_BYTES } from '../../base/protobuf.js'
import { decodeRuns, encodeRuns } from '../../chain/run-codec.js'
import type { FieldType } from '../../base/protobuf.js'
import type { HeightRange } from '../../chain/index.js'

/** The settings that nodes refuse in a change. Partitions are added by a call of their own. */
export const FIXED_SETTINGS = [
  'name',
  'content',
  'partitions',
  'partition',
  'idWindowMs',
  'requireSignatures',
  'mediaType'
] as const
const CHANGEABLE_SETTINGS = new Set(Object.values(Settings.fields))
FIXED_SETTINGS.forEach(name => CHANGEABLE_SETTINGS.delete(name))

/** The settings of a stream that can be changed. Those that it doesn't name stay as they are. */
export type SettingsChange = Partial<Omit<Settings, typeof FIXED_SETTINGS[number]>>
/** Ascending ranges of heights. On the wire, each is two varints: the gap before it, and its length. */
export type HeightRanges = readonly HeightRange[]
/** The name of a node, which is safe to print. */
export type NodeName = string

/** The node that changes the stream checks the ranges of the values. */
export const settingsChangeField: FieldType<{ settings: Settings, mask: readonly string[] }, SettingsChange> = {
  encode: change => {
    const entries = Object.entries(change).filter(([, value]) => value !== undefined)

    return {
      settings: { ...Settings.decode(NO_BYTES), ...Object.fromEntries(entries) },
      mask: entries.map(([setting]) => setting)
    }
  },
  decode: ({ settings, mask }, name) => {
    const wrong = mask.find(setting => !CHANGEABLE_SETTINGS.has(setting))
    if (wrong != null) {
      throw new ProtocolError(`${name} names ${JSON.stringify(wrong)}, which is not a setting that can be changed`)
    }

    return Object.fromEntries(mask.map(setting => [setting, settings[setting as keyof Settings]]))
  }
}

export const heightRangesField: FieldType<Uint8Array, HeightRanges> = {
  encode: encodeRuns,
  decode: bytes => decodeRuns(bytes)
}

export const nodeNameField: FieldType<string, NodeName> = {
  encode: text => text,
  decode: (text, name) => {
    if (!isNodeName(text)) {
      throw new ProtocolError(`${name} is not a valid name of a node`)
    }

    return text
  }
}
