import { array, defineApi, int16, string } from '../schema.js'

/** Chooses the mechanism with which a client logs in. */
export const SaslHandshakeApi = defineApi({
  name: 'SaslHandshake',
  key: 17,
  versions: '0-1',
  request: {
    mechanism: string()
  },
  response: {
    errorCode: int16(),
    mechanisms: array(string())
  }
})
