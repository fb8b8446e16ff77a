/** The setting `--embedded.schema`, which leaves the application's database URL as it is. */
import { defineModule, type Module } from '@settee/boot/internal'

/** Only an embedded control plane has this setting. A server has it in the URL of `--journal`. */
export const schemaSetting: Module = defineModule({
  name: 'schema',
  summary: "Lets the control plane share the application's database.",
  topLevelSettings: {
    schema: {
      type: 'string',
      default: '',
      summary: 'Schema of the tables, which in MySQL is a database; empty uses that of the URL.',
    },
  },
  create: () => ({}),
})
