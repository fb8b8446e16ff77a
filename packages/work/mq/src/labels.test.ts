import assert from 'node:assert/strict'
import { test } from 'node:test'
import { oneLine } from '@settee/kit/internal'
import { showTag } from './labels.ts'

test('tags that differ only in white space look different, even where it is collapsed', () => {
  for (const tag of ['', 'order|paid', 'a b', '支付']) assert.equal(showTag(tag), tag)
  for (const tag of ['paid ', ' paid', 'paid\r\n', 'a\tb', 'a   b', 'a\u00A0b', '支付\u3000'])
    assert.equal(JSON.parse(oneLine(showTag(tag))), tag)
})
