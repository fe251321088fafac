import { defineApi, int16, int32, int8, string, structs } from '../schema.js'

/** Lists the mechanisms for which users have passwords. */
export const DescribeUserScramCredentialsApi = defineApi({
  name: 'DescribeUserScramCredentials',
  key: 50,
  versions: '0',
  flexible: '0+',
  request: { users: structs({ name: string() }, { nullable: '0+' }) },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: '0+' }),
    results: structs({
      user: string(),
      errorCode: int16(),
      errorMessage: string({ nullable: '0+' }),
      credentialInfos: structs({ mechanism: int8(), iterations: int32() })
    })
  }
})
