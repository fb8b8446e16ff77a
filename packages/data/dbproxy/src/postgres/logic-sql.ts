/**
 * The query that reads the rows for `readLogic` from PostgreSQL's catalog. Printing a definition
 * waits for a transaction that alters its table, so only rules, and policies that read tables, are
 * printed.
 */

/** Trigger functions in C that only compare or set columns of their own row. */
const harmlessFunctions =
  "'^(moddatetime|insert_username|suppress_redundant_updates_trigger|tsvector_update_trigger.*)$'"

/** The bits of `tgtype` are those of the server's pg_trigger.h. */
const triggerEvents = `concat_ws(' ', CASE WHEN tgtype & 4 > 0 THEN 'insert' END, CASE WHEN tgtype & 8 > 0 THEN 'delete' END,
  CASE WHEN tgtype & 16 > 0 THEN 'update' END, CASE WHEN tgtype & 32 > 0 THEN 'truncate' END)`
const policyEvents = `CASE polcmd WHEN 'a' THEN 'insert' WHEN 'w' THEN 'update' WHEN 'd' THEN 'delete' ELSE 'select' END`

export const logicSql = `
  WITH triggers AS (SELECT oid, tgrelid, tgfoid, tgparentid, format('the trigger "%s"', tgname) label, ${triggerEvents} events
    FROM pg_catalog.pg_trigger WHERE NOT tgisinternal AND tgenabled IN ('O', 'A') AND tgname NOT LIKE 'settee_move_%'),
  policies AS (SELECT p.*, format('the policy "%s"', polname) label, ${policyEvents} events
    FROM pg_catalog.pg_policy p JOIN pg_catalog.pg_class c ON c.oid = polrelid WHERE relrowsecurity),
  expressions (catalog, id, relation, label, events) AS (
    SELECT 'pg_attrdef'::regclass, oid, adrelid, 'a default', 'insert update' FROM pg_catalog.pg_attrdef
    UNION ALL SELECT 'pg_constraint'::regclass, c.oid, coalesce(attrelid, conrelid), format('the constraint "%s"', conname), 'insert update'
      FROM pg_catalog.pg_constraint c LEFT JOIN pg_catalog.pg_attribute ON atttypid = contypid AND contypid <> 0
    UNION ALL SELECT 'pg_type'::regclass, t.oid, attrelid, 'a default', 'insert update'
      FROM pg_catalog.pg_type t JOIN pg_catalog.pg_attribute ON atttypid = t.oid WHERE typdefaultbin IS NOT NULL
    UNION ALL SELECT 'pg_class'::regclass, indexrelid, indrelid, 'an index', 'insert update' FROM pg_catalog.pg_index
    UNION ALL SELECT 'pg_policy'::regclass, oid, polrelid, label, events FROM policies
    UNION ALL SELECT 'pg_trigger'::regclass, oid, tgrelid, label, events FROM triggers),
  logic (relation, kind, label, events, source) AS (
    SELECT tgrelid, 'trigger', label, events,
        CASE WHEN lanname = 'plpgsql' THEN prosrc WHEN proname ~ ${harmlessFunctions} THEN '' END
      FROM triggers JOIN pg_catalog.pg_proc p ON p.oid = tgfoid JOIN pg_catalog.pg_language l ON l.oid = prolang
    UNION ALL SELECT polrelid, 'policy', label, events, pg_catalog.pg_get_expr(tree, polrelid)
      FROM policies, LATERAL (VALUES (polqual), (polwithcheck)) t (tree) WHERE tree::text LIKE '%:relid %'
    UNION ALL SELECT ev_class, 'rule', format('the rule "%s"', rulename),
        CASE ev_type WHEN '2' THEN 'update' WHEN '3' THEN 'insert' ELSE 'delete' END, pg_catalog.pg_get_ruledef(oid)
      FROM pg_catalog.pg_rewrite WHERE ev_type <> '1' AND ev_enabled IN ('O', 'A') AND oid >= 16384
    UNION ALL SELECT relation, 'call', label, events, proname::text
      FROM expressions JOIN pg_catalog.pg_depend ON classid = catalog AND objid = id
        LEFT JOIN pg_catalog.pg_operator o ON refclassid = 'pg_operator'::regclass AND o.oid = refobjid
        JOIN pg_catalog.pg_proc p ON p.oid = CASE WHEN refclassid = 'pg_proc'::regclass THEN refobjid ELSE oprcode::oid END
      WHERE prorettype <> 'trigger'::regtype
    UNION ALL SELECT inhparent, 'partition', '', 'insert update delete truncate', relname::text
      FROM pg_catalog.pg_inherits JOIN pg_catalog.pg_class c ON c.oid = inhrelid
      WHERE relkind = 'p' OR inhrelid IN (SELECT tgrelid FROM triggers WHERE tgparentid = 0)
    UNION ALL SELECT confrelid, 'cascade', CASE WHEN event = 'delete' AND action = 'c' THEN 'delete' ELSE 'update' END, event, relname::text
      FROM pg_catalog.pg_constraint JOIN pg_catalog.pg_class c ON c.oid = conrelid,
        LATERAL (VALUES ('update', confupdtype), ('delete', confdeltype)) a (event, action)
      WHERE contype = 'f' AND action NOT IN ('a', 'r'))
  SELECT relname, kind, label, events, source FROM logic JOIN pg_catalog.pg_class c ON c.oid = relation`
