/** Runs `plane FLAGS…` or `gateway FLAGS…` as a process that a test can kill. */
import { gatewayModule } from '@settee/gateway/internal/module'
import { createApp } from '../../src/application.ts'
import { createControlPlane } from '../../src/index.ts'

const [role, ...argv] = process.argv.slice(2)
const app =
  role === 'plane' ? createControlPlane() : createApp({ name: 'gateway' }).use(gatewayModule())
void app.start({ argv }).then(() => process.send!('started'))
