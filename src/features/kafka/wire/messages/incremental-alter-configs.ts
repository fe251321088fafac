import { bool, defineApi, int8, string, structs } from '../schema.js'
import { ALTERED_CONFIGS, CONFIG_RESOURCE } from './config-resource.js'

/** Changes single configs of resources. */
export const IncrementalAlterConfigsApi = defineApi({
  name: 'IncrementalAlterConfigs',
  key: 44,
  versions: '0-1',
  flexible: '1+',
  request: {
    resources: structs({
      ...CONFIG_RESOURCE,
      configs: structs({ name: string(), configOperation: int8(), value: string({ nullable: '0+' }) })
    }),
    validateOnly: bool()
  },
  response: ALTERED_CONFIGS
})
