/**
 * A configuration that the control plane has published. Whoever may publish settings must not gain
 * more on this machine than the sidecar's own flags allow.
 */
import { lstatSync, realpathSync } from 'node:fs'
import { dirname, isAbsolute, relative, resolve, sep } from 'node:path'
import type { Clock } from '@settee/kit/internal'
import { isLoopback } from '@settee/wire/internal'
import { documentKey } from '../api.ts'
import { readMeshText, type MeshDocument } from '../config/document.ts'
import type { Field } from '../config/field.ts'
import { filesIn, type Files } from '../config/files.ts'
import { badConfig } from '../errors.ts'
import { createFileWatch } from '../run/file-source.ts'
import type { MeshSettings } from '../run/settings.ts'
import type { ConfigSource } from '../run/source.ts'

type Flags = Pick<
  MeshSettings,
  'document-dir' | 'document-hosts' | 'document-log-dir' | 'check-every'
>

export function documentSource(text: string, flags: Flags, clock: Clock): ConfigSource {
  const watch = createFileWatch()
  return {
    name: documentKey,
    read: () => watch.track((onPath) => readDocument(text, flags, onPath)),
    watch: (reload) => watch.start(clock, flags['check-every'], reload),
  }
}

function readDocument(text: string, flags: Flags, onPath: (path: string) => void): MeshDocument {
  const document = readMeshText(text, documentKey, {
    ...confinedFiles(flags['document-dir'], onPath),
    logFile: (field, path) => confineLog(flags['document-log-dir'] ?? '', field, path),
  })
  const allowedHosts = flags['document-hosts'].split(/[\s,]+/)
  for (const { name, host } of document.config.listeners) {
    if (isLoopback(host) || allowedHosts.includes(host)) continue
    throw badConfig(
      `the listener "${name}" of ${documentKey} may not listen on ${host}; use 127.0.0.1, or start the sidecar with --document-hosts ${host}`,
    )
  }
  return document
}

function confinedFiles(dir: string, onPath: (path: string) => void): Files {
  const files = filesIn(dir, onPath)
  const confine = (field: Field): void => {
    if (dir === '') field.refuse('names a file, but the sidecar has no --document-dir')
    const path = resolve(dir, field.nonEmptyText())
    if (!isInside(resolve(dir), path) || !isInside(realPathOf(dir), realPathOf(path, dir)))
      field.refuse(`names a file outside of the sidecar's --document-dir`)
  }
  return {
    pem(field) {
      const written = field.nonEmptyText()
      if (/-----BEGIN [^-]*PRIVATE KEY/.test(written))
        field.refuse('contains a private key, which the control plane would show; name a file')
      if (!written.includes('-----BEGIN ')) confine(field)
      return files.pem(field)
    },
    module: (field) => (confine(field), files.module(field)),
  }
}

/** Logs have a folder of their own, because a document chooses their text, and filters are code. */
function confineLog(dir: string, field: Field, written = field.nonEmptyText()): string {
  if (dir === '') field.refuse('names a file, but the sidecar has no --document-log-dir')
  const path = resolve(dir, written)
  if (dirname(path) !== resolve(dir) || !/^[^\0]+\.log$/.test(path))
    field.refuse(`must name a file NAME.log directly in the sidecar's --document-log-dir`)
  if (lstatSync(path, { throwIfNoEntry: false })?.isFile() === false)
    field.refuse('names a link or something else that is not a plain file')
  return path
}

/** A path that does not exist counts as `fallback`; reading it then gives the better error. */
function realPathOf(path: string, fallback?: string): string {
  try {
    return realpathSync(path)
  } catch {
    return fallback === undefined ? resolve(path) : realPathOf(fallback)
  }
}

function isInside(dir: string, path: string): boolean {
  const rest = relative(dir, path)
  return rest.split(sep)[0] !== '..' && !isAbsolute(rest)
}
