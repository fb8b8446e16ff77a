/** The project templates of `settee init`, and the option that chooses one. */
import { usageError } from '@settee/boot/internal/cli'
import { nearestOf, type ConfigSchema } from '@settee/kit/internal'

export interface Template {
  /** Completes the sentence "Created a project with …". */
  readonly contents: string
  /** The folders of `templates/shared` that are copied before the template's own folder. */
  readonly shared: readonly string[]
  /** The image starts the first one by default. */
  readonly services: readonly TemplateService[]
  /** Whether `npm run build` must run before the start. Default false. */
  readonly isCompiled?: boolean
}

/** A process of the project, as its deployment files need to know it. */
export interface TemplateService {
  /** The application's name in the code. */
  readonly name: string
  /** The source file that gives the application its name. */
  readonly nameFile: string
  readonly main: string
  /** The code that serves `/actuator/…`. */
  readonly server: 'framework' | 'serveHttp' | 'httpModule'
  readonly database: 'none' | 'sqlite' | 'postgres'
  /** Whether it runs the control plane itself, on its database. Default false. */
  readonly isEmbedded?: boolean
}

const templates: Readonly<Record<string, Template>> = {
  minimal: {
    contents: 'one service with an HTTP API and no framework',
    shared: ['base', 'esm'],
    services: [
      {
        name: 'greeter',
        nameFile: 'src/app.ts',
        main: 'src/app.ts',
        server: 'serveHttp',
        database: 'none',
      },
    ],
  },
  fastify: {
    contents: 'Fastify, Drizzle and PostgreSQL',
    shared: ['base', 'esm', 'postgres', 'shop'],
    services: [
      {
        name: 'shop',
        nameFile: 'src/app.ts',
        main: 'src/main.ts',
        server: 'framework',
        database: 'postgres',
      },
    ],
  },
  nestjs: {
    contents: 'NestJS, TypeORM and PostgreSQL',
    shared: ['base', 'postgres', 'shop'],
    services: [
      {
        name: 'shop',
        nameFile: 'src/app.module.ts',
        main: 'dist/main.js',
        server: 'framework',
        database: 'postgres',
      },
    ],
    isCompiled: true,
  },
  'two-services': {
    contents: 'the services inventory and orders, and a transaction over both',
    shared: ['base', 'esm'],
    services: [
      {
        name: 'orders',
        nameFile: 'src/orders.ts',
        main: 'src/orders.ts',
        server: 'httpModule',
        database: 'sqlite',
      },
      {
        name: 'inventory',
        nameFile: 'src/inventory.ts',
        main: 'src/inventory.ts',
        server: 'httpModule',
        database: 'sqlite',
      },
    ],
  },
  single: {
    contents: 'one Fastify process and PostgreSQL, with no server and no disk',
    shared: ['base', 'esm', 'postgres'],
    services: [
      {
        name: 'shop',
        nameFile: 'src/app.ts',
        main: 'src/main.ts',
        server: 'framework',
        database: 'postgres',
        isEmbedded: true,
      },
    ],
  },
}
const names = Object.keys(templates)

export const initOptions = {
  template: {
    type: 'string',
    default: 'two-services',
    summary: 'Name of the template that the project is made from.',
  },
} as const satisfies ConfigSchema

/** One indented line for each template. */
export function describeTemplates(): string {
  const width = Math.max(...names.map((name) => name.length))
  return names.map((name) => `  ${name.padEnd(width)}  ${templates[name]!.contents}`).join('\n')
}

/** @throws SETTEE_CLI_USAGE for an unknown name. */
export function findTemplate(name: string): Template {
  if (Object.hasOwn(templates, name)) return templates[name]!
  const nearest = nearestOf(name.toLowerCase(), names)
  throw usageError(
    `there is no template ${JSON.stringify(name.slice(0, 60))}; ` +
      `${nearest === undefined ? 'the' : `did you mean "${nearest}"? The`} templates are ${names.join(', ')}`,
  )
}
