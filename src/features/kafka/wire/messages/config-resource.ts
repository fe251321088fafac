import { int16, int32, int8, string, structs } from '../schema.js'
/** Names a topic, node or other resource that has configs. */
export const CONFIG_RESOURCE = { resourceType: int8(), resourceName: string() }

/** The response to a change of configs. */
export const ALTERED_CONFIGS = {
  throttleTimeMs: int32(),
  responses: structs({ errorCode: int16(), errorMessage: string({ nullable: '0+' }), ...CONFIG_RESOURCE })
}
