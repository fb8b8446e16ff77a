/** A disk for a PostgreSQL database that a test can fill. */
import { chown, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { onCleanUp, type Owner } from '@settee/test-support/owner'
import { startProcess } from '@settee/test-support/process'
import type { Database } from './database.ts'

export interface Disk {
  /** False if this process may not mount a file system, so that triggers raise the error. */
  readonly isReal: boolean
  fill(): Promise<void>
  free(): Promise<void>
}

const sizeBytes = 96 * 2 ** 20

/** The shell unmounts when its input closes, which also happens if the test is killed. */
const mountScript = `mount -t tmpfs -o size=${sizeBytes},mode=700 tmpfs "$0" || exit
echo mounted; read -r _; umount -l "$0"`

/** Moves the database, which must have no connections, to a small file system of its own. */
export async function moveToSmallDisk(
  owner: Owner,
  database: Database,
  name: string,
): Promise<Disk> {
  const folder = createTemporaryFolder(owner)
  if (!(await mount(owner, folder))) return imitateDisk(database, name)
  const [data] = await database.list('SHOW data_directory', name)
  const { uid, gid } = await stat(data!)
  await chown(folder, uid, gid)
  await database.run(`CREATE TABLESPACE small LOCATION '${folder}'`)
  await database.run(`ALTER DATABASE ${name} SET TABLESPACE small`)
  const ballast = join(folder, 'ballast')
  return {
    isReal: true,
    fill: () =>
      writeFile(ballast, Buffer.alloc(sizeBytes)).catch((error: NodeJS.ErrnoException) => {
        if (error.code !== 'ENOSPC') throw error
      }),
    free: () => rm(ballast),
  }
}

async function mount(owner: Owner, folder: string): Promise<boolean> {
  const shell = startProcess(owner, 'sh', ['-c', mountScript, folder], {
    stdio: 'pipe',
    detached: true,
  })
  onCleanUp(owner, () => {
    shell.child.stdin!.destroy()
    return shell.ended
  })
  return shell.waitFor(/mounted/).then(
    () => true,
    () => false,
  )
}

/** Every INSERT fails with SQLSTATE 53100. As on a full disk, a row can still be updated. */
function imitateDisk(database: Database, name: string): Disk {
  const run = (text: string) => database.run(text, name)
  const setFull = (isFull: boolean) =>
    run(`CREATE OR REPLACE FUNCTION check_space() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      IF ${isFull} THEN
        RAISE disk_full USING MESSAGE = 'could not extend file: No space left on device';
      END IF;
      RETURN NEW;
    END $$`)
  return {
    isReal: false,
    async fill() {
      await setFull(false)
      for (const table of await database.listTables(name)) {
        await run(`CREATE TRIGGER check_space BEFORE INSERT ON ${table}
          FOR EACH ROW EXECUTE FUNCTION check_space()`)
      }
      await setFull(true)
    },
    free: async () => {
      await setFull(false)
    },
  }
}
