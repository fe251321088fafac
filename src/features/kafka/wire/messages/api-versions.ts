import { bool, defineApi, int16, int32, int64, string, structs } from '../schema.js'

/** Lists the APIs that a node serves, with their versions. */
export const ApiVersionsApi = defineApi({
  name: 'ApiVersions',
  key: 18,
  versions: '0-5',
  flexible: '3+',
  request: {
    clientSoftwareName: string({ versions: '3+' }),
    clientSoftwareVersion: string({ versions: '3+' }),
    clusterId: string({ versions: '5+', nullable: '5+' }),
    nodeId: int32({ versions: '5+', default: -1 })
  },
  response: {
    errorCode: int16(),
    apiKeys: structs({ apiKey: int16(), minVersion: int16(), maxVersion: int16() }),
    throttleTimeMs: int32({ versions: '1+' }),
    supportedFeatures: structs(
      { name: string(), minVersion: int16(), maxVersion: int16() },
      { versions: '3+', tag: 0 }
    ),
    finalizedFeaturesEpoch: int64({ versions: '3+', default: -1, tag: 1 }),
    finalizedFeatures: structs(
      { name: string(), maxVersionLevel: int16(), minVersionLevel: int16() },
      { versions: '3+', tag: 2 }
    ),
    zkMigrationReady: bool({ versions: '3+', tag: 3 })
  }
})
