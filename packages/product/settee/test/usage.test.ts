/** Help texts, and the one-line message with a remedy that each wrong use of the command gets. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { chmod, mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import {
  createServer as createHttpServer,
  type RequestListener,
  type ServerResponse,
} from 'node:http'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { describe, test, type TestContext } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createFileOwner } from '@settee/test-support/owner'
import { forkNode } from '@settee/test-support/process'
import { anyPorts, runSettee, startSettee, type Ended } from './process.ts'

const owner = createFileOwner()
const folder = createTemporaryFolder(owner)
const commands = forkNode(owner, [new URL('commands-process.ts', import.meta.url)], { cwd: folder })
await commands.nextMessage()

/**
 * The cases of the tables share a process, because loading the commands takes most of their time.
 * `dev` and `server` end their process, and the shortest lines also test the launcher.
 */
async function runCase(args: readonly string[]): Promise<Ended> {
  if (['', '--help', '--version', 'sever', 'dev', 'server'].includes(args[0] ?? '')) {
    return runSettee(args, { cwd: folder })
  }
  commands.child.send(args)
  return commands.nextMessage<Ended>()
}

function assertMessage(ended: Ended, code: number, message: RegExp): void {
  assert.match(ended.stderr, message)
  assert.match(ended.stderr, /^settee: [^\n]+\n$/, 'one line, no stack')
  assert.equal(ended.stdout, '')
  assert.equal(ended.code, code)
}

/** @returns the --url option for this server. */
async function serveAnswers(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createHttpServer(listener).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  return `--url=http://127.0.0.1:${(server.address() as { port: number }).port}`
}

/** Answers the request with which a command reads the subject of its change. */
function answerAbsent(response: ServerResponse): void {
  response.writeHead(404).end('{"error":{"message":"there is no such thing"}}')
}

describe('help is printed on stdout, with exit code 0', () => {
  const cases: readonly (readonly [string[], RegExp])[] = [
    [[], /^(?=[^]*Usage: settee COMMAND)(.*\n){20,30}$/],
    [['help'], /Usage: settee COMMAND[^]*init FOLDER[^]*\n {2}incidents +\w[^]*--tx\.port PORT/],
    [['--help'], /^(?=[^]*\n {2}Transactions +tx, )(.*\n){20,30}$/],
    [['-h'], /Usage: settee COMMAND/],
    [['server', '--help'], /^(?![^]*tx list)[^]*Usage: settee server [^]*of tx:\n[^]*--tx\.port /],
    [['dev', '--help'], /--no-services [^]*of tx:\n[^]*--tx\.port /],
    [['init', '-h'], /Usage: settee init FOLDER[^]*\n +nestjs +NestJS, TypeORM[^]*--template/],
    [['find', '--help'], /Usage: settee find KEY [^]*--key STRING +An id, /],
    [['tx', 'list', '-h'], /--state STRING [^]*One of\s+active,[^]*--limit INTEGER [^]*--json /],
    [['tx', '--help'], /^Usage: settee tx COMMAND [^]*\n {2}tx list +\w[^]*\n {2}tx check URL /],
    [
      ['help', 'tx', 'repair-branch'],
      /One\s+of\s+before,\s+after,\s+now\.[^]*--by STRING [^]*--why STRING /,
    ],
    [['version'], /^\d+\.\d+\.\d+\n$/],
    [['--version'], /^\d+\.\d+\.\d+\n$/],
  ]
  for (const [args, expected] of cases) {
    test(['settee', ...args].join(' '), async () => {
      const { code, stdout, stderr } = await runCase(args)
      assert.match(stdout, expected)
      assert.doesNotMatch(stdout, /.{81}/)
      assert.deepEqual({ code, stderr }, { code: 0, stderr: '' })
    })
  }
})

describe('wrong usage prints one message with a remedy, and exits with code 2', () => {
  const cases: readonly (readonly [string[], RegExp])[] = [
    [['sever'], /no command "sever"; did you mean settee server\?/],
    [['itin'], /did you mean settee init\?/],
    [['something-else'], /no command "something-else"; settee help lists the commands/],
    [['nosuch', '--help'], /no command "nosuch"; settee help lists the commands/],
    [['tx', 'lsit', '--help'], /no command "tx lsit"; did you mean settee tx list\?/],
    [['constructor'], /no command "constructor"/],
    [['__proto__'], /no command "__proto__"/],
    [['x'.repeat(5000)], /no command "x{40}";/],
    [['dev', '--tx.prot', '1'], /unknown option --tx\.prot; did you mean --tx\.port\?/],
    [['dev', '--tx.port', 'http'], /--tx\.port is "http", but must be a port from 0 to 65535/],
    [['dev', '--url=localhost:7091'], /--url is .* such as http:\/\/localhost:7091$/m],
    [['incidents', '--url', 'http://a:1,b:2'], /--url is "b:2", .* such as http:\/\/b:2$/m],
    [['dev', 'now'], /"now" is not an option; options begin with --/],
    [
      ['tx'],
      /^settee: "tx" needs a command, one of: list, show, overview, .*, settle-orphan, check, capture$/m,
    ],
    [['tx', 'lisst'], /^settee: there is no command "tx lisst"; did you mean settee tx list\?/],
    [
      ['config', 'rollback'],
      /no command "config rollback"; the commands of "config" are: .* revert, /,
    ],
    [['step-down'], /did you mean settee cluster step-down\?/],
    [['jobs', 'list'], /no command "jobs"; did you mean settee job list\?/],
    [['sagas'], /did you mean settee saga\?/],
    [['dve'], /did you mean settee dev\?/],
    [
      ['tx', 'list', '--state', 'rolledback'],
      /--state is "rolledback", but must be one of active, retrying, committed, rolledBack, failed$/m,
    ],
    [
      ['tx', 'repair-branch', 'x', '8', 'none'],
      /--choice is "none", .* one of before, after, now$/m,
    ],
    [['changes', '--limit=501'], /settee: --limit: .*500/],
    [['server'], /settee server needs a folder for its state: --data DIR/],
    [['server', '--data'], /--data needs a value/],
    [['init'], /settee init needs one folder, such as: settee init my-shop/],
    [['init', 'one', 'two'], /needs one folder/],
    [['init', '--force', 'one'], /unknown option --force/],
    [['init', 'one', '--template=nest'], /no template "nest"; did you mean "nestjs"\?/],
    [['init', 'one', '--template', 'Fastfy'], /did you mean "fastify"\?/],
    [
      ['init', 'one', '--template=shared'],
      /the templates are minimal, fastify, nestjs, two-services/,
    ],
    [['init', 'one', '--template=constructor'], /no template "constructor"/],
    [['init', '/'], /"" cannot be the name/],
    [['init', 'below/My Shop'], /"My Shop" cannot be the name/],
    [['init', 'My Shop'], /"My Shop" cannot be the name of a project; .* such as my-shop/],
    [['init', '.hidden'], /cannot be the name/],
    [['init', ''], /needs one folder/],
    [['init', 'x'.repeat(300)], /cannot be the name/],
    [['init', 'node_modules'], /the name "node_modules" is reserved in npm; choose another/],
  ]
  for (const [args, message] of cases) {
    test(['settee', ...args].join(' ').slice(0, 60), async () => {
      assertMessage(await runCase(args), 2, message)
      assert.deepEqual(await readdir(folder), [], 'nothing is written')
    })
  }
})

test('settee find prints a timeline in 100 columns, or what can be found', async (t) => {
  const entry = {
    at: 0,
    module: 'tx',
    kind: 'rollbackRequested',
    message: 'rollback requested by order',
    subject: 'purchase order-42',
    why: 'the account of ada has 5 cents and cannot pay the 260 cents that the order costs',
    values: { actor: 'order' },
    page: '/transactions/127.0.0.1%3A8091%3A7',
    count: 2,
    lastAt: 1000,
    needsOperator: false,
  }
  const stopped = { ...entry, message: 'stopped until a person decides', needsOperator: true }
  const url = await serveAnswers(t, ({ url: asked }, response) => {
    response.end(JSON.stringify(asked!.endsWith('?key=order-42') ? [entry, stopped] : []))
  })
  const { stdout } = await runSettee(['find', 'order-42', url])
  assert.match(
    stdout,
    /^ {2}[\d-]+ [\d:]+ {2}purchase order-42: rollback requested by order \(the /,
  )
  assert.match(stdout, /costs\), 2 times,\s+last\s+at\s/)
  assert.doesNotMatch(stdout, /.{101}|actor|transactions/)
  assert.ok(!stdout.includes('\x1b'), 'output to a pipe has no colours')
  const env = { ...process.env, NODE_OPTIONS: '', FORCE_COLOR: '1' }
  const coloured = await runSettee(['find', 'order-42', url], { env })
  const [calm, red] = coloured.stdout.split('\x1b[31m')
  assert.match(calm!, /requested/)
  assert.match(red!, /^ .*stopped until a person decides/)
  const unknown = await runSettee(['find', 'nobody', url])
  assert.match(unknown.stdout, /^Nothing was found for "nobody"\. You can search for any id, /)
})

test('an answer that is not from a control plane is reported with its status', async (t) => {
  const bodies = { 200: '<html>', 401: '', 404: '{"error":"Not Found"}' }
  for (const [status, body] of Object.entries(bodies)) {
    const url = await serveAnswers(t, (_, response) => response.writeHead(Number(status)).end(body))
    const message = new RegExp(`something else answered with status ${status}.* mounted console`)
    assertMessage(await runSettee(['incidents', url]), 1, message)
  }
})

test('a missing route names another release as a possible cause, and a missing object does not', async (t) => {
  const endings = {
    'there is nothing at /api/v1/format/version':
      /version; check that the control plane, in a cluster its leader, runs Settee \d+\.\d+\.\d+ like this command$/m,
    'there is no such thing': /there is no such thing$/m,
  }
  for (const [message, ending] of Object.entries(endings)) {
    const body = JSON.stringify({ error: { code: 'SETTEE_HTTP_NOT_FOUND', message } })
    const url = await serveAnswers(t, (_, response) => response.writeHead(404).end(body))
    assertMessage(await runSettee(['format', 'show', url]), 1, ending)
  }
})

test('verify tells how to verify a backup, and does not advise to convert it', async (t) => {
  const file = join(createTemporaryFolder(t), 'monday.settee')
  await writeFile(file, Buffer.from('settee backup 1\n\0\0\0\xff', 'latin1'))
  const ending =
    /:2: .* binary files do; if it is text, save it as UTF-8\. .* run settee restore FILE --verify$/m
  assertMessage(await runSettee(['verify', file]), 1, ending)
})

test('registry show lists the services if several match a short name', async (t) => {
  const services = ['a.Stock:1.0@bolt', 'a.Stock:2.0@bolt', 'a.Stocks:1.0@bolt']
  const url = await serveAnswers(t, ({ url: asked }, response) => {
    if (asked !== '/api/v1/registry/services?') response.writeHead(404).end('{}')
    else response.end(JSON.stringify(services.map((dataId) => ({ dataId }))))
  })
  const ended = await runSettee(['registry', 'show', 'a.Stock', url])
  assertMessage(ended, 1, /choose one of "a\.Stock:1\.0@bolt", "a\.Stock:2\.0@bolt"$/m)
})

test('several changes are sent with one reason, even if one of them is refused', async (t) => {
  const asked: unknown[] = []
  const requestIds = new Set<string>()
  const url = await serveAnswers(t, (request, response) => {
    if (request.method === 'GET') return answerAbsent(response)
    void text(request).then((body) => {
      const { requestId, ...fields } = JSON.parse(body)
      asked.push([request.url, fields])
      requestIds.add(requestId)
      const isRefused = request.url!.endsWith('/2')
      response.statusCode = isRefused ? 409 : 200
      response.end(isRefused ? '{"error":{"message":"its rows were changed since"}}' : '[]')
    })
  })
  const orphans = ['x:7', '1', 'x:7', '2', 'x:8', '3']
  const options = ['--resource-id=db', '--choice=undo', '--by=ada', '--why=never paid', url]
  const ended = await runSettee(['tx', 'settle-orphan', ...orphans, ...options])
  assert.equal(ended.stderr, 'settee: 1 of 3 were refused: its rows were changed since\n')
  assert.match(ended.stdout, /^Settled branch 1 of x:7 .*\nSettled branch 3 of x:8 .*\n$/)
  assert.equal(ended.code, 1)
  const body = { resourceId: 'db', choice: 'undo', by: 'ada', why: 'never paid', ifMatch: null }
  const paths = ['x%3A7/1', 'x%3A7/2', 'x%3A8/3']
  assert.deepEqual(
    asked,
    paths.map((path) => [`/api/v1/tx/orphans/${path}`, body]),
  )
  assert.equal(requestIds.size, 3)
  const half = await runSettee(['tx', 'settle-orphan', 'x:7', '1', 'x:8', ...options])
  assertMessage(half, 2, /usage: settee tx settle-orphan XID BRANCH-ID/)
})

test('--json loses no response of a repeated change, and stdout is one document', async (t) => {
  let requestCount = 0
  const url = await serveAnswers(t, (request, response) => {
    if (request.method === 'GET') return answerAbsent(response)
    requestCount++
    const name = request.url!.split('/').at(-2)
    response.statusCode = name === 'gone' ? 404 : 200
    response.end(JSON.stringify(name === 'gone' ? { error: { message: 'no topic' } } : { name }))
  })
  const run = (line: string) => runSettee([...line.split(' '), '--json', '--by=ada', url])
  const done = await run('mq remove a b')
  assert.deepEqual(JSON.parse(done.stdout), { name: 'b' })
  assert.deepEqual([done.code, done.stderr], [0, 'settee: response 1 of 2: {"name":"a"}\n'])
  const partly = await run('mq remove gone gone b')
  assert.deepEqual([partly.code, partly.stdout], [1, ''])
  assert.equal(
    partly.stderr,
    'settee: response 3 of 3: {"name":"b"}\nsettee: 2 of 3 were refused: no topic\n',
  )
  assertMessage(await run('login add-user a viewer b viewer'), 2, /contains a secret/)
  assertMessage(await run('login reset-password a b'), 2, /contains a secret/)
  assert.equal(requestCount, 5)
})

test('output fits into 100 columns, and values that a user copies are not truncated', async (t) => {
  const xid = '127.0.0.1:28091:857696167964672'
  const text =
    'the rollback of purchase order-42 has stopped; its rows stay locked until you decide'
  const shared = { at: 0, module: 'tx', message: text }
  const answers: Readonly<Record<string, object>> = {
    '/api/v1/system/incidents?': [
      { ...shared, id: `tx:${xid}`, since: 0, page: `/transactions/${encodeURIComponent(xid)}` },
    ],
    '/api/v1/system/changes?limit=100': [
      { ...shared, by: 'ada', why: 'asked by phone', before: 'items id=9', after: 'items id=8' },
      {
        ...shared,
        module: 'alerts',
        method: 'remove',
        message: 'Removes a rule.',
        by: 'bob',
        why: '',
        before: '',
        after: '',
        outcome: 'refused',
        refusal: 'no',
      },
    ].map((change) => ({ outcome: 'done', id: 7, undo: null, request: { xid }, ...change })),
    '/api/v1/tx/transactions?limit=50': {
      next: null,
      counts: { activeCount: 1 },
      items: [
        {
          xid,
          name: 'purchase',
          key: 'order-42',
          application: 'orders',
          state: 'retrying',
          status: 'AsyncCommitting',
          beganAt: 0,
          endedAt: null,
          waitingFor: `account has not answered\n${'for a long time '.repeat(8)}`,
        },
      ],
    },
  }
  const option = await serveAnswers(t, ({ url: asked }, response) => {
    // Like release 6ed8e4b, which has neither /incidents nor the field `message`.
    if (!(asked! in answers)) response.statusCode = 404
    response.end(JSON.stringify(answers[asked!] ?? { error: { message: `not ${asked}` } }))
  })
  const url = option.slice('--url='.length)
  const expected: readonly (readonly [string[], RegExp])[] = [
    [
      ['incidents'],
      new RegExp(`^ {2}[-:\\d ]{19} {2}the rollback [^]*\n {23}${url}/#/transactions/${xid}\n$`),
    ],
    [
      ['changes'],
      / ada: the [^]*\(asked by phone\)\n +before: items id=9\n[^]* bob: tried alerts remove \(xid: \S+\)\n +refused: no\n$/,
    ],
    [
      ['tx', 'list'],
      new RegExp(
        `\\n {2}857696167964672 {3}purchase {3}order-42 {3}waiting .*\\n\\n {2}\\* ${xid}: account has not answered for `,
      ),
    ],
  ]
  for (const [args, pattern] of expected) {
    const { stdout } = await runSettee([...args, option])
    assert.match(stdout, pattern)
    assert.doesNotMatch(stdout, /.{101}/)
  }
})

describe('a problem in the environment prints one message with a remedy, and sets an exit code', () => {
  test('a port in use names the port and the option', async () => {
    const holder = createServer().listen(0, '127.0.0.1')
    await once(holder, 'listening')
    const { port } = holder.address() as { port: number }
    const ended = await runSettee(['dev', ...anyPorts, `--tx.port=${port}`])
    holder.close()
    assertMessage(ended, 1, new RegExp(`port ${port} .* in use .* another port with --tx\\.port`))
  })

  test('a data directory that cannot be created', async (t) => {
    const file = join(folder, 'file')
    await writeFile(file, '')
    t.after(() => rm(file))
    const ended = await runSettee(['server', ...anyPorts, `--data=${join(file, 'below')}`])
    assertMessage(ended, 1, /journal directory .*file\/below/)
  })

  test('a data directory in use names the process', async (t) => {
    const data = join(folder, 'data')
    const holder = startSettee(['server', ...anyPorts, `--data=${data}`])
    t.after(() => rm(data, { recursive: true }))
    await holder.waitFor(/is ready/)
    const ended = await runSettee(['server', ...anyPorts, `--data=${data}`])
    holder.child.kill('SIGTERM')
    assert.equal((await holder.ended).code, 0)
    assertMessage(ended, 1, new RegExp(`in use by process ${holder.child.pid}; stop that process`))
  })

  test('an address that others can reach needs TLS, or an exception', async () => {
    const ended = await runSettee(['dev', ...anyPorts, '--tx.host=0.0.0.0'])
    assertMessage(
      ended,
      1,
      /tx would listen on 0\.0\.0\.0, where .* --tls.cert.* --allow-plaintext tx=NETWORK/,
    )
  })

  test('an HTTP address that others can reach needs a token as well', async () => {
    const ended = await runSettee([
      'dev',
      ...anyPorts,
      '--http.host=0.0.0.0',
      '--allow-plaintext=all=10.0.0.0/8',
    ])
    assertMessage(ended, 2, /expose the whole API on 0\.0\.0\.0 .* set one with SETTEE_TOKEN/)
  })

  test('a change that got no response is not sent to another control plane', async (t) => {
    const bodies: string[] = []
    const answers: readonly ((response: ServerResponse) => void)[] = [
      (response) => response.destroy(),
      (response) => response.writeHead(502).end('<html>'),
      () => {},
    ]
    for (const answer of answers) {
      const server = createHttpServer(async (request, response) => {
        const body = Buffer.concat(await request.toArray()).toString()
        if (request.url!.startsWith('/api/v1/tx/') && request.method === 'GET')
          return answerAbsent(response)
        if (request.method === 'POST') bodies.push(body)
        answer(response)
      }).listen(0, '127.0.0.1')
      t.after(() => server.close())
      await once(server, 'listening')
      const url = `http://127.0.0.1:${(server.address() as { port: number }).port}`
      const change = ['tx', 'repair-branch', '127.0.0.1:8091:7', '8', 'before']
      const urls = `--url=http://127.0.0.1:2,${url},${url}`
      const ended = await runSettee([...change, urls, '--timeout=2s'])
      assertMessage(
        ended,
        1,
        /no answer came from .*; run settee changes to see whether the change took effect; to repeat it safely, add --request-id [\da-f-]{36}$/m,
      )
      assert.equal(bodies.splice(0).length, 1)
    }
  })

  test('a control plane that accepts the connection but never answers times out', async (t) => {
    const server = createServer().listen(0, '127.0.0.1')
    t.after(() => server.close())
    await once(server, 'listening')
    const { port } = server.address() as { port: number }
    const ended = await runSettee([
      'incidents',
      `--url=http://127.0.0.1:${port}`,
      '--timeout=100ms',
    ])
    assertMessage(
      ended,
      1,
      /no control plane answers \(http:.*: no answer within 100 ms\); start one/,
    )
  })

  test('a user without a name, as in many containers, must give --by', async (t) => {
    const bodies: unknown[] = []
    const server = createHttpServer(async (request, response) => {
      if (request.method === 'GET') return answerAbsent(response)
      bodies.push(JSON.parse(Buffer.concat(await request.toArray()).toString()))
      response.end('{}')
    }).listen(0, '127.0.0.1')
    t.after(() => server.close())
    await once(server, 'listening')
    const url = `http://127.0.0.1:${(server.address() as { port: number }).port}`
    const nameless = `
      import os from 'node:os'
      import { syncBuiltinESMExports } from 'node:module'
      os.userInfo = () => { throw new Error('uv_os_get_passwd returned ENOENT') }
      syncBuiltinESMExports()`
    const env = {
      ...process.env,
      NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(nameless)}`,
    }
    const change = ['tx', 'repair-branch', '127.0.0.1:8091:7', '8', 'before', `--url=${url}`]
    assertMessage(await runSettee(change, { env }), 2, /give it with --by NAME/)
    assert.equal((await runSettee([...change, '--by=ada', '--json'], { env })).code, 0)
    assert.deepEqual(
      bodies.map((body) => (body as { by: string }).by),
      ['ada'],
    )
  })

  test('a folder that is not empty stays as it is', async (t) => {
    const taken = join(folder, 'taken')
    await mkdir(taken)
    await writeFile(join(taken, 'precious'), '')
    t.after(() => rm(taken, { recursive: true }))
    const ended = await runSettee(['init', 'taken'], { cwd: folder })
    assertMessage(ended, 1, /taken exists and is not empty; choose another name or remove it/)
    assert.deepEqual(await readdir(taken), ['precious'])
  })

  test('a file of that name', async (t) => {
    const file = join(folder, 'file')
    await writeFile(file, '')
    t.after(() => rm(file))
    const ended = await runSettee(['init', 'file'], { cwd: folder })
    assertMessage(ended, 1, /file cannot be written: .*; choose another folder/)
  })

  test('a folder without write permission', async (t) => {
    // Root can write to any other folder.
    const isRoot = process.getuid?.() === 0
    const locked = isRoot ? '/proc' : join(folder, 'locked')
    if (!isRoot) {
      await mkdir(locked)
      await chmod(locked, 0o555)
      t.after(() => rm(locked, { recursive: true }))
    }
    const ended = await runSettee(['init', 'shop'], { cwd: locked })
    assertMessage(ended, 1, /shop cannot be written: .*; choose another folder/)
  })
})
