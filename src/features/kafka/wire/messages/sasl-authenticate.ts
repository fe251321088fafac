import { bytes, defineApi, int16, int64, string } from '../schema.js'

/** Carries one message of a login. */
export const SaslAuthenticateApi = defineApi({
  name: 'SaslAuthenticate',
  key: 36,
  versions: '0-2',
  flexible: '2+',
  request: {
    authBytes: bytes()
  },
  response: {
    errorCode: int16(),
    errorMessage: string({ nullable: '0+' }),
    authBytes: bytes(),
    sessionLifetimeMs: int64({ versions: '1+' })
  }
})
