import { randomUUID } from 'node:crypto'
import { Injectable } from '@nestjs/common'
import { InjectRepository } from '@nestjs/typeorm'
import type { Producer } from 'settee'
import { GlobalTransaction, InjectProducer } from 'settee/nestjs'
import { DataSource, MoreThanOrEqual, Repository } from 'typeorm'
import { shopError } from '../errors'
import { orderPlaced } from '../topics'
import { Order } from './order.entity'
import { PaymentsService } from './payments.service'
import type { PlaceOrderDto } from './place-order.dto'
import { Product } from './product.entity'

@Injectable()
export class OrdersService {
  constructor(
    @InjectRepository(Product) private readonly products: Repository<Product>,
    @InjectProducer() private readonly producer: Producer,
    private readonly source: DataSource,
    private readonly payments: PaymentsService,
  ) {}

  listProducts(): Promise<Product[]> {
    return this.products.find({ order: { sku: 'ASC' } })
  }

  /** If this method throws, Settee restores the rows and discards the message. */
  @GlobalTransaction({ name: 'place order' })
  async place({ sku, quantity, card }: PlaceOrderDto): Promise<Order> {
    const order = { id: randomUUID(), sku, quantity }
    await this.store(order)
    await this.producer.send(orderPlaced, { orderId: order.id })
    await this.payments.charge(card)
    return order
  }

  private async store(order: Order): Promise<void> {
    const { manager } = this.source
    const { sku, quantity } = order
    const inStock = { sku, stock: MoreThanOrEqual(quantity) }
    const { affected } = await manager.decrement(Product, inStock, 'stock', quantity)
    if (affected === 0) {
      throw shopError('SHOP_OUT_OF_STOCK', `fewer than ${quantity} of "${sku}" are in stock`)
    }
    await manager.insert(Order, order)
  }
}
