import { bool, defineApi, string, structs } from '../schema.js'
import { ALTERED_CONFIGS, CONFIG_RESOURCE } from './config-resource.js'

/** Replaces all configs of resources. */
export const AlterConfigsApi = defineApi({
  name: 'AlterConfigs',
  key: 33,
  versions: '0-2',
  flexible: '2+',
  request: {
    resources: structs({
      ...CONFIG_RESOURCE,
      configs: structs({ name: string(), value: string({ nullable: '0+' }) })
    }),
    validateOnly: bool()
  },
  response: ALTERED_CONFIGS
})
