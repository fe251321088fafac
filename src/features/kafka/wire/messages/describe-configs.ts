import { array, bool, defineApi, int16, int32, int8, string, structs } from '../schema.js'

/** Reports the configurations of topics and nodes. */
export const DescribeConfigsApi = defineApi({
  name: 'DescribeConfigs',
  key: 32,
  versions: '0-4',
  flexible: '4+',
  request: {
    resources: structs({
      resourceType: int8(),
      resourceName: string(),
      configurationKeys: array(string(), { nullable: '0+' })
    }),
    includeSynonyms: bool({ versions: '1+' }),
    includeDocumentation: bool({ versions: '3+' })
  },
  response: {
    throttleTimeMs: int32(),
    results: structs({
      errorCode: int16(),
      errorMessage: string({ nullable: '0+' }),
      resourceType: int8(),
      resourceName: string(),
      configs: structs({
        name: string(),
        value: string({ nullable: '0+' }),
        readOnly: bool(),
        isDefault: bool({ versions: '0' }),
        configSource: int8({ versions: '1+', default: -1 }),
        isSensitive: bool(),
        synonyms: structs({ name: string(), value: string({ nullable: '0+' }), source: int8() }, { versions: '1+' }),
        configType: int8({ versions: '3+' }),
        documentation: string({ versions: '3+', nullable: '3+' })
      })
    })
  }
})
