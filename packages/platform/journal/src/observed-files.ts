/** File operations whose calls pass through a function, which can count or time them. */
import type { JournalFile, JournalFiles } from './files.ts'

export function observeFiles(
  files: JournalFiles,
  observe: <Result>(call: Promise<Result>) => Promise<Result>,
): JournalFiles {
  const wrap = (file: JournalFile): JournalFile => ({
    sizeBytes: file.sizeBytes,
    read: (into, at) => observe(file.read(into, at)),
    write: (bytes, at) => observe(file.write(bytes, at)),
    sync: () => observe(file.sync()),
    close: () => observe(file.close()),
  })
  return {
    ...files,
    list: (dir) => observe(files.list(dir)),
    create: (path) => observe(files.create(path)).then(wrap),
    open: (path) => observe(files.open(path)).then(wrap),
    rename: (from, to) => observe(files.rename(from, to)),
    remove: (path) => observe(files.remove(path)),
    syncDir: (dir) => observe(files.syncDir(dir)),
  }
}
