import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Effect, readSource } from './routine-source.ts'

const effects: [keyof typeof Effect, string][] = [
  ['none', "IF TG_OP = 'UPDATE' THEN NEW.last_update = now(); END IF; -- insert into log"],
  ['none', 'SELECT "update", t.copy FROM t FOR NO KEY UPDATE; RAISE $x$ delete from t $x$'],
  ['unknown', "EXECUTE format('SELECT %I', name)"],
  ['unknown', "/* a /* b */ it's */ PERFORM f(); /* ' */"],
  ['writes', "EXECUTE 'INSERT INTO ' || name"],
  ['writes', 'UPDATE"t"SET a = 1'],
  ['writes', String.raw`x := E'\''; DELETE /* all */ FROM t; y := ''`],
  ['writes', "x := '--'; WITH w AS (INSERT\nINTO t DEFAULT VALUES) SELECT"],
]
for (const [effect, source] of effects) {
  test(`the effect is ${effect}: ${source}`, () =>
    assert.equal(readSource(source).effect, Effect[effect]))
}

test('assignments are told from comparisons, and repeatable ones from the others', () => {
  const facts = readSource(`BEGIN IF NEW.a = 1 THEN NEW."updatedAt" = now(); END IF;
    NEW.Email := lower(NEW.email); NEW.version := NEW.version + 1;
    NEW.cents := NEW.cents * 100; SELECT crypt(NEW.pass, 'x') INTO NEW.pass;
    NEW.due := now() + interval '30 days'; RETURN NEW; END`)
  assert.deepEqual(facts.assignedFields, ['updatedAt', 'email', 'version', 'cents', 'pass', 'due'])
  assert.deepEqual(facts.transformedFields, ['updatedAt', 'cents', 'pass', 'due'])
  assert.deepEqual([facts.mayFail, facts.maySkipRow], [false, false])
})

const now = 'NEW.t := now();'
const classes = {
  stamped: [
    now,
    "NEW.t = timezone('utc'::text, pg_catalog.now());",
    'NEW.t := (extract(epoch FROM clock_timestamp()) * 1000)::bigint;',
    'NEW.t := coalesce(OLD.t, 0) + 1;',
    "NEW.t := greatest(now(), OLD.t + interval '1 ms');",
    "NEW.t = (CASE WHEN TG_OP = 'UPDATE' AND OLD.t >= now() THEN OLD.t + interval '1 ms' ELSE now() END);",
    `IF ROW(NEW.*) IS DISTINCT FROM ROW(OLD.*) AND NEW.t = OLD.t THEN ${now} END IF;`,
    `IF NEW.money < 0 THEN RAISE 'negative'; END IF; ${now}`,
    `IF NEW IS DISTINCT FROM OLD THEN ${now} ELSE NEW.t := OLD.t; END IF;`,
    'DECLARE v timestamptz := now(); BEGIN NEW.t := v; END;',
    'DECLARE _new record; BEGIN _new := NEW; _new."t" = now(); END;',
  ],
  transformed: [
    "NEW.t := CASE WHEN NEW.state = 'paid' THEN now() ELSE OLD.t END;",
    `IF NEW.state = 'paid' THEN ${now} END IF;`,
    `IF NEW.state = 'open' THEN NULL; ELSE ${now} END IF;`,
    `IF NEW.state = 'open' THEN RETURN NEW; END IF; ${now}`,
    `CASE NEW.state WHEN 'paid' THEN ${now} ELSE NULL; END CASE;`,
    `IF NEW.t IS NULL THEN ${now} END IF;`,
    "IF NEW.state = 'failed' THEN NEW.t := OLD.t + 1; END IF;",
    "NEW.t := (now() + interval '30 days');",
    'NEW.t := coalesce(OLD.t, now());',
    "NEW.t := date_add(now(), interval '30 days');",
    "NEW.t := date_trunc('month', now());",
    "NEW.t := greatest(now(), OLD.t + interval '30 days');",
    'NEW.t := current_date;',
    'NEW.t := next_expiry();',
    'NEW.t := expiry_of(now());',
    'NEW.t := current_user;',
    `IF is_paid(NEW) THEN ${now} END IF;`,
    `IF current_setting('app.renews', true) = 'on' THEN ${now} END IF;`,
    `IF NEW.t < '2030-01-01' THEN ${now} END IF;`,
    "IF is_paid(NEW) THEN NEW.t := 'paid'; END IF;",
    'NEW.t := OLD.login_at;',
    'NEW.t := OLD.t;',
    'DECLARE h text; BEGIN h := md5(NEW.t); NEW.t := h; END;',
    'DECLARE v int := 0; BEGIN v := v + NEW.delta; NEW.t := v; END;',
  ],
  derived: [
    "NEW.t := date_trunc('day', NEW.created_at);",
    'DECLARE v text; BEGIN v := trim(NEW.t); NEW.t := lower(v); END;',
  ],
}
for (const [name, bodies] of Object.entries(classes)) {
  test(`assignments whose field is ${name}`, () => {
    for (const body of bodies) {
      const facts = readSource(`BEGIN ${body} RETURN NEW; END`)
      assert.deepEqual(
        [facts.assignedFields, facts.stampedFields, facts.transformedFields],
        [['t'], name === 'stamped' ? ['t'] : [], name === 'transformed' ? ['t'] : []],
        body,
      )
    }
  })
}
