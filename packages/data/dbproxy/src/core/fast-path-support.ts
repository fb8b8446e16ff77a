/**
 * The constructs, functions and types for which the fast paths (plan-stream.ts, plan-gather.ts) are
 * validated. A cross-shard read that uses anything else takes the general path (plan-general.ts),
 * which is exact by construction. The general path pushes a condition down to the shards only if
 * everything in the condition is listed here.
 *
 * Before you add an entry, add it to the generator of the differential test.
 */
import type { ColumnType, Context } from './context.ts'

/**
 * How the merge uses a value. `grouped`: the merge only distinguishes groups by the value, and
 * returns it. `compared`: the merge also sorts by the value or computes with it.
 */
export type TypeUse = 'grouped' | 'compared' | 'summed' | 'averaged'

export interface FastPathSupport {
  /** Kinds of nodes of the dialect's syntax tree. */
  readonly constructs: ReadonlySet<string>
  /**
   * Functions that return a single value, which depends only on their arguments and the session's
   * settings.
   */
  readonly functions: ReadonlySet<string>
  /**
   * Functions that are allowed only in FROM and WHERE: time functions and set-returning functions.
   */
  readonly filters: ReadonlySet<string>
  /**
   * Additional constructs and functions for streamed reads, in which one shard computes a whole
   * row.
   */
  readonly streamed: ReadonlySet<string>
  /** Functions that return the current time, which differs between shards. */
  readonly timeFunctions: ReadonlySet<string>
  /** Functions that are allowed only in ORDER BY. */
  readonly randomFunctions: ReadonlySet<string>
  /** Window functions, for windows that stay within one shard key value. */
  readonly windows: ReadonlySet<string>
  /**
   * Aggregates that are merged from partial results. Within one shard key value, all aggregates are
   * supported.
   */
  readonly merged: ReadonlySet<string>
  hasType(column: ColumnType, use: TypeUse): boolean
}

const setOf = (text: string): ReadonlySet<string> => new Set(text.trim().split(/\s+/))

const windows = setOf(`row_number rank dense_rank percent_rank cume_dist ntile lag lead first_value
  last_value nth_value`)

const portableFunctions = `abs acos ascii asin atan atan2 bit_length ceil ceiling char_length character_length
  concat concat_ws cos cot degrees exp extract floor format left length ln log log10 lower lpad ltrim md5 mod
  octet_length pi position pow power radians regexp_instr regexp_like regexp_replace regexp_substr repeat
  replace reverse right round rpad rtrim sign sin sqrt substr substring tan upper date`

/** The OIDs of PostgreSQL's types. */
export const postgresTypes = {
  // int8, int2, int4, float4, float8, money, interval, numeric
  numbers: [20, 21, 23, 700, 701, 790, 1186, 1700],
  // bool, bytea, name, text, inet, char, varchar, date, time, timestamp, timestamptz, uuid, jsonb
  others: [16, 17, 19, 25, 869, 1042, 1043, 1082, 1083, 1114, 1184, 2950, 3802],
  float8: 701,
  money: 790,
  /**
   * OIDs from this value on belong to enums and extension types, which a server sorts for the
   * merge.
   */
  firstUserOid: 16_384,
}

const postgres: FastPathSupport = {
  constructs: setOf(`SelectStmt ResTarget ColumnRef A_Star A_Const ParamRef String Integer List
    A_Expr BoolExpr NullTest BooleanTest CaseExpr CaseWhen CoalesceExpr MinMaxExpr TypeCast CollateClause
    A_ArrayExpr A_Indirection A_Indices RowExpr FuncCall NamedArgExpr SQLValueFunction SubLink SortBy
    RangeVar RangeSubselect RangeFunction JoinExpr CommonTableExpr LockingClause`),
  functions:
    setOf(`${portableFunctions} array_append array_cat array_length array_position array_remove
    array_to_string btrim cardinality cbrt chr current_setting current_user date_bin date_part date_trunc decode
    div encode initcap isfinite json_array_length json_build_array json_build_object json_extract_path
    json_extract_path_text json_typeof jsonb_array_length jsonb_build_array jsonb_build_object jsonb_exists
    jsonb_extract_path jsonb_extract_path_text jsonb_path_exists jsonb_path_query_first jsonb_set
    jsonb_strip_nulls jsonb_typeof like_escape make_date make_interval make_timestamp num_nonnulls num_nulls
    overlaps overlay pg_sleep phraseto_tsquery plainto_tsquery regexp_match row_to_json sha256
    similar_to_escape split_part starts_with string_to_array strpos timezone to_char to_date to_hex to_json
    to_jsonb to_number to_timestamp to_tsquery to_tsvector translate trunc ts_rank ts_rank_cd
    websearch_to_tsquery width_bucket`),
  filters: setOf(`now current_date current_timestamp localtimestamp transaction_timestamp
    statement_timestamp clock_timestamp age generate_series unnest json_array_elements json_array_elements_text json_each
    json_each_text jsonb_array_elements jsonb_array_elements_text jsonb_each jsonb_each_text`),
  // The other functions that can be streamed are read from the catalog.
  streamed:
    setOf(`Float Boolean BitString XmlExpr XmlSerialize JsonFuncExpr JsonArgument JsonKeyValue
    JsonValueExpr JsonObjectConstructor JsonArrayConstructor JsonIsPredicate JsonParseExpr JsonScalarExpr
    JsonSerializeExpr array_to_json current_schema daterange host int4range int8range is_normalized isempty
    jsonb_exists_all jsonb_exists_any jsonb_pretty normalize numrange quote_ident quote_literal tsrange
    tstzrange`),
  timeFunctions:
    setOf(`now age current_date current_time current_time_n current_timestamp current_timestamp_n
    localtime localtime_n localtimestamp localtimestamp_n statement_timestamp transaction_timestamp`),
  randomFunctions: setOf('random'),
  windows,
  merged: setOf('count sum avg min max bool_and bool_or every bit_and bit_or bit_xor'),
  hasType({ type }, use) {
    const { numbers, others, firstUserOid } = postgresTypes
    if (numbers.includes(type)) return true
    if (use === 'summed' || use === 'averaged') return false
    return others.includes(type) || type >= firstUserOid
  },
}

/**
 * The type codes and column flags of the MySQL protocol. FLOAT, BIT, YEAR, JSON and geometry are
 * omitted on purpose.
 */
const mysqlTypes = {
  // DECIMAL and the integers
  numbers: [0, 1, 2, 3, 8, 9, 246],
  // TIMESTAMP, DATE, TIME, DATETIME; then the strings
  others: [7, 10, 11, 12, 14, 15, 249, 250, 251, 252, 253, 254],
  float: 4,
  double: 5,
  fixedString: 254,
  freeDecimals: 31,
  flags: { unsigned: 32, zerofill: 64, enumOrSet: 256 | 2048 },
}

const mysql: FastPathSupport = {
  constructs: setOf(`select query star column parameter string number hex bit temporal null boolean
    call unary binary division logical is in between like memberOf case cast convertUsing interval row
    parenthesizedExpression collate jsonArrow match userVariable quantified inQuery subquery exists window
    namedTable derivedTable tableFunction parenthesizedTables join setOperation parenthesized`),
  functions:
    setOf(`${portableFunctions} adddate addtime bin bin_to_uuid bit_count char coalesce conv convert_tz
    crc32 date_add date_format date_sub datediff day dayname dayofmonth dayofweek dayofyear elt field
    find_in_set from_base64 from_days from_unixtime greatest hex hour if ifnull inet_aton inet_ntoa instr isnull
    json_array json_contains json_contains_path json_extract json_keys json_length json_object json_overlaps
    json_search json_type json_unquote json_valid json_value last_day lcase least locate log2 makedate
    microsecond mid minute month monthname nullif quarter sec_to_time second sha1 sha2 sleep space str_to_date
    strcmp subdate substring_index subtime time time_format time_to_sec timediff timestamp timestampadd
    timestampdiff to_base64 to_days trim truncate ucase unhex uuid_to_bin week weekday weekofyear year yearweek`),
  filters: setOf(`now curdate current_date current_timestamp localtimestamp utc_date utc_timestamp
    unix_timestamp sysdate last_insert_id`),
  streamed:
    setOf(`odbc aes_decrypt aes_encrypt any_value charset collation compress export_set get_format
    inet6_aton inet6_ntoa insert interval is_ipv4 is_ipv4_compat is_ipv4_mapped is_ipv6 is_uuid json_array_append
    json_array_insert json_compact json_depth json_exists json_insert json_merge json_merge_patch
    json_merge_preserve json_pretty json_query json_quote json_remove json_replace json_schema_valid json_set
    json_storage_size linestring make_set maketime mbrcontains mbrcoveredby mbrcovers mbrdisjoint mbrequals
    mbrintersects mbroverlaps mbrtouches mbrwithin multilinestring multipoint multipolygon nvl oct ord
    period_add period_diff point polygon quote sha soundex to_char to_seconds uncompress uncompressed_length
    weight_string`),
  timeFunctions:
    setOf(`now curdate curtime current_date current_time current_timestamp localtime localtimestamp
    unix_timestamp utc_date utc_time utc_timestamp`),
  randomFunctions: setOf('rand'),
  windows,
  merged: setOf('count sum avg min max bit_and bit_or bit_xor'),
  hasType(column, use) {
    const { type, flags = 0 } = column
    const { numbers, others, double, fixedString, flags: flag } = mysqlTypes
    if ((flags & flag.zerofill) !== 0) return false
    if (numbers.includes(type)) return true
    const isSum = use === 'summed' || use === 'averaged'
    // The server rounds a float with fixed decimals. merged-sums.ts restores the digits of a sum.
    if (hasFixedDecimals(column)) return isSum
    if (type === double) return true
    if (isSum || !others.includes(type)) return false
    // Values of ENUM, SET, UUID and INET6 do not sort in the order of their text. MariaDB sends
    // UUID and INET6 as strings with the unsigned flag.
    const customOrderFlags = flag.enumOrSet | (type === fixedString ? flag.unsigned : 0)
    return use === 'grouped' || (flags & customOrderFlags) === 0
  },
}

/** MySQL: the longest text that is compared by its weight string. */
export const maxWeighedBytes = 1024

/** Whether the column is a float of MySQL with fixed decimals, such as DOUBLE(10, 2). */
export function hasFixedDecimals({ type, decimals = Infinity }: ColumnType): boolean {
  const { float, double, freeDecimals } = mysqlTypes
  return (type === float || type === double) && decimals < freeDecimals
}

export const fastPathSupport: Readonly<Record<'postgres' | 'mysql', FastPathSupport>> = {
  postgres,
  mysql,
}

/**
 * Whether the function is listed in `functions`, or PostgreSQL's catalog declares it IMMUTABLE with
 * a single result.
 */
export function isPure({ grammar, definitions }: Context, name: string): boolean {
  if (definitions.volatile.has(name)) return false
  return fastPathSupport[grammar.name].functions.has(name) || definitions.immutable.has(name)
}

/** Whether a streamed read may let each shard call this function for its own rows. */
export function isStreamed({ grammar, definitions }: Context, name: string): boolean {
  if (definitions.stable.has(name)) return true
  if (definitions.routines.has(name) || definitions.setReturning.has(name)) return false
  const isSpatial = grammar.name === 'mysql' && name.startsWith('st_')
  return isSpatial || fastPathSupport[grammar.name].streamed.has(name)
}

/** Whether an impure function is at least known to return one value per row. */
export function isScalar({ grammar, definitions }: Context, name: string): boolean {
  if (grammar.name === 'mysql') return grammar.volatile.test(name) || definitions.volatile.has(name)
  return (
    (grammar.volatile.test(name) || definitions.routines.has(name)) &&
    !definitions.setReturning.has(name)
  )
}
