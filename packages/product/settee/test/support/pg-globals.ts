/** Changes the global state of `pg`, as an application may for its own queries. Load it with `--import`. */
import pg from 'pg'

for (const oid of Object.values(pg.types.builtins)) pg.types.setTypeParser(oid, (text) => text)
pg.types.setTypeParser(pg.types.builtins.INT8, BigInt)
Object.assign(pg.defaults, { binary: true, query_timeout: 1 })
