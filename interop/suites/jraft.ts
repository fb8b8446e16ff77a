/** `npm run interop -- jraft`: the commands, the learner and its backup, against real JRaft nodes. */
import type { Suite } from '@settee/interop/suite'

function load(version: string, transport: 'bolt' | 'grpc'): Suite['testSets'][string] {
  return async () => (await import('./jraft/run.ts')).createTestSet(version, transport)
}

export const testSets: Suite['testSets'] = {
  '1.3.14-bolt': load('1.3.14', 'bolt'),
  '1.4.1-grpc': load('1.4.1', 'grpc'),
  '1.4.1-bolt': load('1.4.1', 'bolt'),
  '1.3.14-grpc': load('1.3.14', 'grpc'),
}

export const shortTestSets: readonly string[] = ['1.3.14-bolt', '1.4.1-grpc']
