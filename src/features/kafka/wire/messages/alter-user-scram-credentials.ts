import { bytes, defineApi, int16, int32, int8, string, structs } from '../schema.js'

/** Deletes and sets the passwords of users. */
export const AlterUserScramCredentialsApi = defineApi({
  name: 'AlterUserScramCredentials',
  key: 51,
  versions: '0',
  flexible: '0+',
  request: {
    deletions: structs({ name: string(), mechanism: int8() }),
    upsertions: structs({
      name: string(),
      mechanism: int8(),
      iterations: int32(),
      salt: bytes(),
      saltedPassword: bytes()
    })
  },
  response: {
    throttleTimeMs: int32(),
    results: structs({ user: string(), errorCode: int16(), errorMessage: string({ nullable: '0+' }) })
  }
})
