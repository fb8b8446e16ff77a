import { Module, ValidationPipe } from '@nestjs/common'
import { APP_PIPE } from '@nestjs/core'
import { SetteeModule } from 'settee/nestjs'
import { DatabaseModule } from './database/database.module'
import { OrdersModule } from './orders/orders.module'
import { ShippingModule } from './shipping/shipping.module'

@Module({
  imports: [
    SetteeModule.forRoot({ name: 'shop', argv: process.argv.slice(2), http: { actuator: true } }),
    DatabaseModule,
    OrdersModule,
    ShippingModule,
  ],
  providers: [{ provide: APP_PIPE, useValue: new ValidationPipe({ whitelist: true }) }],
})
export class AppModule {}
