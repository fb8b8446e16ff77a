/**
 * The DDL of the two tables that remain after a move. `settee/at/orm` also defines them for ORMs.
 */

/** @param options the dialect's table options, which follow the column list. */
export function moveDdl(options: string): string {
  return `CREATE TABLE IF NOT EXISTS settee_move (id char(16) PRIMARY KEY,
    owner char(16) NOT NULL, side varchar(4) NOT NULL, stage varchar(16) NOT NULL) ${options}`
}

export function moveFenceDdl(options: string): string {
  return `CREATE TABLE IF NOT EXISTS settee_move_fence
    (mark char(16) PRIMARY KEY, is_open boolean NOT NULL) ${options}`
}
