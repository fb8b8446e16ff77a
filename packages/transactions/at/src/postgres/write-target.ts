/** Derives from its syntax tree how a writing statement changes the rows of its table. */
import type {
  DeleteStmt,
  InsertStmt,
  MergeStmt,
  Node,
  PostgresGrammar,
  UpdateStmt,
} from '@settee/sql/internal/postgres'
import { refuseUnlessCaptured } from './capture/refusal.ts'
import { relationOf, type ImageForm, type Target } from './plan.ts'
import { namesOf, type Returning } from './returning.ts'

/** The server features that affect the analysis. */
export interface ServerFeatures {
  /** Whether RETURNING supports old and new rows: PostgreSQL 18 and later. */
  readonly hasReturningOld: boolean
}

/** A statement that writes rows. */
export type WriteNode =
  | { readonly kind: 'InsertStmt'; readonly node: InsertStmt }
  | { readonly kind: 'UpdateStmt'; readonly node: UpdateStmt }
  | { readonly kind: 'DeleteStmt'; readonly node: DeleteStmt }
  | { readonly kind: 'MergeStmt'; readonly node: MergeStmt }

/** The grammar and server features for analysing a statement. */
export interface Analysis {
  readonly grammar: PostgresGrammar
  readonly features: ServerFeatures
}

export function returningOf({ node }: WriteNode, image: ImageForm): Returning {
  return {
    target: node.relation!,
    clause: node.returningClause,
    image,
    names: namesOf(node),
  }
}

const withReturningOld =
  'in PostgreSQL 18 and later, and not while the statement updates a table with partitions or a ' +
  'BEFORE UPDATE trigger'

const noAssignments = { columns: [], possiblyUnchanged: [] } as const

/** What the statement does to the rows of its table. */
export function targetOf(statement: WriteNode, features: ServerFeatures): Target {
  const { kind, node } = statement
  const relation = relationOf(node.relation!)
  const updateImage: ImageForm = features.hasReturningOld ? 'both' : 'touched'
  switch (kind) {
    case 'DeleteStmt':
      return { relation, verb: 'DELETE', ...noAssignments, deletes: true, image: 'before' }
    case 'UpdateStmt':
      refuseCurrentOf(node.whereClause, features.hasReturningOld)
      return {
        relation,
        verb: 'UPDATE',
        columns: columnsOf(node.targetList),
        possiblyUnchanged: columnsOf(node.targetList?.filter(mayKeepValue)),
        deletes: false,
        image: updateImage,
      }
    case 'InsertStmt': {
      const { action, targetList } = node.onConflictClause ?? {}
      if (action !== 'ONCONFLICT_UPDATE') {
        return { relation, verb: 'INSERT', ...noAssignments, deletes: false, image: 'after' }
      }
      const possiblyUnchanged = columnsOf(targetList?.filter(mayKeepValue))
      const columns = columnsOf(targetList)
      return {
        relation,
        verb: 'UPSERT',
        columns,
        possiblyUnchanged,
        deletes: false,
        image: updateImage,
      }
    }
    case 'MergeStmt': {
      if (!features.hasReturningOld) {
        throw refuseUnlessCaptured(
          'MERGE',
          `the previous rows are available only ${withReturningOld}`,
          'use INSERT … ON CONFLICT, UPDATE and DELETE',
        )
      }
      const actions = (node.mergeWhenClauses ?? []).flatMap((item) =>
        'MergeWhenClause' in item ? [item.MergeWhenClause] : [],
      )
      return {
        relation,
        verb: 'MERGE',
        columns: actions
          .filter(({ commandType }) => commandType === 'CMD_UPDATE')
          .flatMap(({ targetList }) => columnsOf(targetList)),
        possiblyUnchanged: [],
        deletes: actions.some(({ commandType }) => commandType === 'CMD_DELETE'),
        image: updateImage,
      }
    }
  }
}

function columnsOf(targetList: readonly Node[] = []): string[] {
  return targetList.map((item) => ('ResTarget' in item ? item.ResTarget.name! : ''))
}

/**
 * Matches `SET id = $1`, `id = id` and `id = excluded.id`, which query builders send to write a
 * whole row back. None of them can swap the keys of two rows, which the images would not reveal.
 */
function mayKeepValue(item: Node): boolean {
  if (!('ResTarget' in item)) return false
  const { name } = item.ResTarget
  let value = item.ResTarget.val
  while (value !== undefined && 'TypeCast' in value) value = value.TypeCast.arg
  if (value === undefined) return false
  if (!('ColumnRef' in value)) return 'A_Const' in value || 'ParamRef' in value
  const path = (value.ColumnRef.fields ?? []).map((part) =>
    'String' in part ? part.String.sval : undefined,
  )
  return path.at(-1) === name && (path.length === 1 || path.at(-2) === 'excluded')
}

function refuseCurrentOf(condition: Node | undefined, hasReturningOld: boolean): void {
  if (hasReturningOld || condition === undefined || !('CurrentOfExpr' in condition)) return
  throw refuseUnlessCaptured(
    'UPDATE … WHERE CURRENT OF',
    `the previous row is available only ${withReturningOld}`,
    'use the primary key',
  )
}
