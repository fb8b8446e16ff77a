/** Keeps the diff in the guide true. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { configFile, projectFolder } from './order-service.ts'

const guideFile = join(import.meta.dirname, '../../../docs/java/spring-cloud-alibaba.md')

export function checkGuide(): void {
  const diffs = [...readFileSync(guideFile, 'utf8').matchAll(/^```diff\n(.*?)^```/gms)]
  assert.equal(diffs.length, 1)
  // Three lines name the file and the hunk.
  const lines = diffs[0]![1]!.split('\n').slice(3)
  const sideOf = (omitted: string): string =>
    lines
      .filter((line) => !line.startsWith(omitted))
      .map((line) => line.slice(1))
      .join('\n')
  assert.equal(sideOf('-'), readFileSync(configFile, 'utf8'), 'the diff shows another file')
  const [before, after] = ['+', '-'].map((sign) => sideOf(sign).replaceAll(/\w+\.example/g, 'HOST'))
  assert.equal(before, after, 'the diff changes more than host names')
  for (const file of globSync(['pom.xml', 'src/**/*.*'], { cwd: projectFolder })) {
    const path = join(projectFolder, file)
    if (path !== configFile) assert.doesNotMatch(readFileSync(path, 'utf8'), /settee/i, file)
  }
}
