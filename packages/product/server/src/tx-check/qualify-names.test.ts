import assert from 'node:assert/strict'
import { test } from 'node:test'
import { postgresSchema, postgresSeed } from '@settee/at/internal/forms'
import { qualifyNames } from './qualify-names.ts'
import { listTrials } from './trials.ts'

test('no statement of the check can write outside the scratch schema', () => {
  const texts = listTrials('postgres').flatMap(({ statements }) =>
    statements.map(({ text }) => text),
  )
  const verbs = 'INTO|(?<!(?:ON|DO|FOR|THEN|BEFORE) )UPDATE|DELETE FROM|TRUNCATE|COPY|CALL'
  const kinds = 'TABLE|VIEW|SEQUENCE|FUNCTION|PROCEDURE|TYPE|DOMAIN'
  const unqualified = new RegExp(String.raw`\b(?:${verbs}|${kinds})\s(?!(?:ONLY )?scratch\.)`, 'i')
  for (const text of [postgresSchema, postgresSeed, ...texts])
    assert.doesNotMatch(qualifyNames(text, 'scratch'), unqualified)
})
