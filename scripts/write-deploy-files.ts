/**
 * `npm run deploy:generate`: writes the files in deploy/ that are derived from others. The
 * manifests in deploy/kubernetes come from the Helm chart, and the chart's monitoring files from
 * deploy/monitoring. With `--check`, it lists the outdated files and changes nothing.
 */
import './answer-help.ts'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { findDeployTool } from '@settee/test-support/deploy-tools'
import { parseAllDocuments, visit, type Document } from 'yaml'
import { rootDirectory } from './tool.ts'

const deploy = join(rootDirectory, 'deploy')
const helm = await findDeployTool('helm')

const files = new Map<string, string>()
for (const name of ['nodes.yaml', 'network.yaml']) {
  const source = `helm/settee/templates/${name}`
  files.set(`kubernetes/${name}`, headerOf(source) + renderManifest(name))
}
for (const name of ['rules.yaml', 'pod-monitor.yaml']) {
  const source = `monitoring/${name}`
  const text = readFileSync(join(deploy, source), 'utf8')
  files.set(`helm/settee/files/${name}`, headerOf(source) + text)
}

for (const [file, text] of files) {
  const path = join(deploy, file)
  if (existsSync(path) && readFileSync(path, 'utf8') === text) continue
  if (process.argv.includes('--check')) {
    console.log(`deploy/${file} is outdated; run npm run deploy:generate`)
    process.exitCode = 1
  } else {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
  }
}

function headerOf(source: string): string {
  return `# Generated from deploy/${source} by npm run deploy:generate.\n`
}

function renderManifest(name: string): string {
  const words = ['template', 'settee', 'helm/settee', '--values=helm/kustomize-values.yaml']
  const text = execFileSync(helm, [...words, `--show-only=templates/${name}`], { cwd: deploy })
  const documents = parseAllDocuments(String(text).replaceAll(/^(# Source: .*| *)\n/gm, ''))
  return documents.map(formatWithoutHelm).join('')
}

/** Leaves out what only a Helm release needs. */
function formatWithoutHelm(document: Document): string {
  document.deleteIn(['metadata', 'labels'])
  if (document.get('kind') === 'StatefulSet') {
    const template = ['spec', 'template']
    const container = [...template, 'spec', 'containers', 0]
    document.deleteIn([...template, 'metadata', 'annotations'])
    document.deleteIn([...container, 'imagePullPolicy'])
    // kustomization.yaml sets the repository and the tag.
    document.setIn([...container, 'image'], 'settee')
  }
  visit(document, {
    Scalar: (_key, scalar) => {
      delete scalar.type
    },
  })
  return document.toString({ lineWidth: 0, singleQuote: true })
}
