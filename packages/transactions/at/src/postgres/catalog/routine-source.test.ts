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
  assert.deepEqual(facts.transformedFields, ['cents', 'pass', 'due'])
  assert.deepEqual([facts.mayFail, facts.maySkipRow], [false, false])
})
