import { Logger } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { AppModule } from './app.module'
import { migrate } from './database/migrate'

async function bootstrap(): Promise<void> {
  await migrate()
  const app = await NestFactory.create(AppModule)
  // On SIGTERM, Settee finishes the running work, and then TypeORM closes its pool.
  app.enableShutdownHooks()
  await app.listen(process.env.PORT ?? 3000, process.env.HOST ?? '127.0.0.1')
  Logger.log(`Listening on ${await app.getUrl()}`)
}

void bootstrap()
