# The released names of the deprecated entry points. Add none. `npm run entries` generates the
# `deprecated-entries/` folders from this table; see docs/contributing/deprecated-names.md.
#
# Each entry point lists its sources: a file of its package, or an entry point of another package.
#
#   name, type Name       a value, or a type
#   current as released   the source has renamed it
#   name -> settee/kit    users should import it from that supported entry point
#
# A source without names is imported only for the members that it adds.

'@settee/kit/contract':
  ./src/contracts/contract.ts: >-
    type AnyMethod -> settee/kit, type Checked -> settee/kit, checkQuietly -> settee/kit,
    checkValue -> settee/kit, type Contract -> settee, contractErrors -> settee/kit,
    contractInvalidError, type ContractOptions -> settee/kit, defineContract -> settee,
    type FieldProblem, type HandlersOf -> settee/kit, hasRole, type HttpRoute -> settee/kit,
    leastRoleOf, listProblems, type Method -> settee, method -> settee,
    type MethodEncoding -> settee/kit, type MethodOptions -> settee/kit, type Methods -> settee/kit,
    oneway -> settee, readVerdict -> settee/kit, type RequestOf -> settee/kit,
    type ResponseOf -> settee/kit, type Role, type ServiceId -> settee/kit,
    serviceIdOf -> settee/kit, type StandardSchema -> settee/kit,
    type StandardSchemaResult -> settee/kit, type Streams -> settee/kit
'@settee/kit/drivers':
  '@settee/drivers/internal/versions': >-
    checkDriver, checkMysql2Tls, type DriverName, importDriver, isDriverOlder
'@settee/kit/fields':
  ./src/core/fields.ts: >-
    bytes, type Field, type FieldReader, type FieldWriter, flag, formatVersion, list, oneOf,
    optional, struct, text, uint, type ValueOf
'@settee/kit/file-watch':
  ./src/files/file-watch.ts: FileWatch
'@settee/kit/import-quickly':
  ./src/process/import-quickly.ts: importQuickly
'@settee/kit/printable':
  ./src/text/printable.ts: >-
    isPlainJsonText -> settee/kit, printable -> settee/kit, printableLine -> settee/kit

'@settee/wire/database-tls':
  '@settee/drivers/internal/url': isTlsOption, normalizeTls, readTlsOptions, withoutTls
'@settee/wire/descriptors':
  '@settee/mesh/internal/descriptors': >-
    type Descriptors, type DescriptorSupport, maxDescriptors, probeDescriptors
'@settee/wire':
  ./src/internal.ts: >-
    type AddressFinder, type AddressSource, Admission, admissionOf, type AdmissionRequest,
    adviseOnClose -> settee/boot, adviseOnTls -> settee/boot, assertMayBind, authenticate,
    type Authentication, type AuthenticationContext, badOption, ByteReader, ByteWriter, Call,
    callerHeaders, callerOfCertificate, callerOfSocket, callersOfSocket, Calls, type CallsOptions,
    closeWhenRevoked, Connection, ConnectionCallers, type ConnectionHandler, type ConnectionLimits,
    type ConnectionOptions, describeCertificate, Dialer, type DialerOptions, type DialTarget,
    type Encoder, type Environment, type FastBuffer, fetchOutside, findCaller, findProxy,
    formatAddress, type FrameLength, type FrameSink, FrameSplitter, Admission as Gate,
    type AdmissionRequest as GateRequest, HttpListener, type HttpListenerOptions, httpModuleFor,
    type IdleOptions, isLoopback, listen, Listener, type ListenerOptions, listEquivalents,
    type Long, openProxyTunnel, type Origin, originOf, parseAddress, peekFirstByte, PendingCalls,
    proofContractHeader, ProofWaiter, proxyAgentFor, readBody, readTarget, type RequestHeaders,
    TimerWheel, type TimerWheelOptions, type Trust, uncountedRequests, WheelEntry, wireError,
    wireErrors
  '@settee/protobuf/internal': encodeMessage, ProtobufReader, ProtobufWriter
  ./src/compat/idle-watch.ts: type IdleWatchOptions, watchIdle
'@settee/wire/messages':
  ./src/message-catalog.ts: wireCatalog
'@settee/wire/protobuf-schema':
  '@settee/protobuf/internal/schema': >-
    bytes, type Decoded, type Draft, enumeration, enumerations, type Fields, flag, float, int,
    message, type MessageType, ms, optional, repeated, text, type Type
'@settee/wire/secure':
  ./src/secure/index.ts: >-
    Accounts, addNetwork, type Certificate, type CertificateOptions, createCertificate,
    type CredentialFiles, Credentials, isFull, isListed, Networks, parseCertificates,
    proxyHeaderLength, readValidityPeriod, type Refusal, refusals, StrictAdmission,
    type StrictAdmissionOptions, StrictAdmission as StrictGate
  ./src/secure/strict-admission.ts: type StrictGateOptions
'@settee/wire/testing':
  ./src/testing.ts: startProxy

'@settee/contract/cli':
  ./src/cli.ts: cli
'@settee/contract':
  ./src/internal.ts: contractToolErrors

'@settee/registry/api':
  ./src/api.ts: >-
    CheckedInstance, Drain, Endpoint, labelOf, Overrides, Provider, RegisteredApplication,
    registryApi, ServiceDetail, type ServiceRequest, ServiceSummary, Subscriber
'@settee/registry/http':
  ./src/http/module.ts: discovery
'@settee/registry/nacos':
  ./src/nacos/naming.ts: type NamingOptions, serveNaming
  ./src/compat/members.ts:
'@settee/registry/probes':
  ./src/health/probes.ts: probe, type Probed
'@settee/registry/registration':
  ./src/client/registration.ts: closedError, Registration, type RegistrationOptions
'@settee/registry/server':
  ./src/server/server.ts: >-
    type ClientInfo, createRegistryServer, createServiceName, type Datum, type Directory,
    type DirectorySession, type EndpointUrl -> settee/registry, formatEndpoint -> settee/registry,
    type Leases, type ListedEndpoint, parseEndpoint -> settee/registry, type PublicationKey,
    type Publisher, type PublishRequest, type RegistryLimits, type RegistryServer,
    type RegistryServerOptions, type ServiceList, type ServiceName, type Session,
    type SubscribeRequest, type Subscription, weightOf -> settee/registry
'@settee/registry/sofa-messages':
  ./src/sofa/messages.ts: >-
    callSofa, createSofaAnswer, encodePushEnd, encodePushStart, encodeSofaMessage, readSofaMessage,
    type SofaDataBox, type SofaMessageName, sofaMessageNameOf, type SofaMessages, type SofaRegister,
    type SofaRequestName, type SofaResponse, type SofaResult
'@settee/registry/sofa':
  ./src/sofa/module.ts: sofaRegistry
'@settee/registry/xds':
  ./src/xds/module.ts: xds

'@settee/rpc/application':
  ./src/module.ts: >-
    client -> settee, clientOptionsOf, markDeclined, type RpcFilters -> settee/rpc,
    rpcFilters -> settee, serve -> settee, serverOptionsOf
'@settee/rpc/frames':
  ./src/bolt/index.ts: >-
    cancelClass, dialectAt, errorHeader, findTextFormat, forwardCaller, forwardedHeader,
    proofHeader, readSofaRequest, serverExceptionClass, shutdownClass, writeErrorResponse,
    writeHeader, writeRequestAsHeaders, xidHeader
'@settee/rpc/messages':
  ./src/message-catalog.ts: rpcCatalog
'@settee/rpc/registry':
  ./src/application-registry.ts: >-
    createSharedRegistry, createSidecarRegistry, readRegistryConfig, registrySettings
'@settee/rpc/routing':
  ./src/routing/index.ts: >-
    addressToAnnounce, type Balancing -> settee/rpc, balancings, type Candidate,
    createMetadataFetcher, currentRoutingTag -> settee, defaultRoute, defaultRouting, hashKey,
    hasStrictTag, parseAdvertise, type ProviderAttributes, readAttributes, readDubboTag,
    RetryBudget, type Route, type RoutedEndpoint, type RoutedProvider, Router, type Routing

'@settee/bolt':
  ./src/internal.ts: >-
    accessDeniedCode, type Answerer, type BoltAnswer, BoltCall, type BoltDialect, boltErrors,
    BoltFrame, BoltPeer, type BoltPeerOptions, boltV1, boltV2, boltV2Crc, boltV2Revision1, Caller,
    type CallerOptions, clientIdOf, codecId, commandCode, type ContentCodec, createBytesCodec,
    createExchangeListener, createHeaderKey, createPrecheck, createRequestTemplate,
    createResponseTemplate, decodeHeaders, defaultMaxFrameBytes, defineProtocol, encodeHeartbeat,
    encodeHeartbeatAck, exchange, type Exchange, type ExchangeServerContext, findFieldEnd, frameCrc,
    FrameEncoder, type FrameEncoderOptions, frameLength, frameType, type HeaderKey, HeaderReader,
    hello, holdContent, internedText, isSameService, jsonCodec, maxCallsAtOnce, maxSectionBytes,
    type Protocol, readValue, requestBaggagePrefix, type RequestTemplate,
    type RequestTemplateOptions, responseStatus, responseStatusName, type ResponseStatusName,
    type ResponseTemplate, type ResponseTemplateOptions, sessionIdOf, sofaRequestClass,
    sofaResponseClass, valueCodec, type Visit, writeValue
  ./src/compat/exchange.ts: createExchangeDoor, type DoorHouse
  ./src/compat/sofa.ts: responseBaggagePrefix, sofaHeader, type SofaHeaderKeys

'@settee/dubbo':
  ./src/internal.ts: >-
    argumentName, type Attachments, countParameters, createRequestTemplate, defaultPayloadBytes,
    DubboCall, dubboErrors, DubboFrame, DubboPeer, type DubboPeerOptions, type DubboRequest,
    type DubboResponse, encodeRequest, encodeResponse, formatDescriptor, frameFlag, frameLength,
    headerBytes, hessian2, type Outcome, readAttachments, readErrorText, readOutcome, RequestCache,
    type RequestHead, type RequestId, RequestReader, type RequestTemplate,
    type RequestTemplateOptions, responseStatus, responseStatusName

'@settee/grpc/server':
  ./src/server.ts: >-
    type GrpcAnswer, type GrpcCall, type GrpcConnection, type GrpcMethod, GrpcServer,
    type GrpcServerOptions

'@settee/http1':
  ./src/internal.ts: >-
    type BadMessageError, BodyDecoder, type BodySink, chunked, FieldKind, type Head, HeadParser,
    http1Errors, isBadMessage, untilClose

'@settee/nacos':
  ./src/internal.ts: >-
    type ConfigKey, type ConfigListener, defaultNacosCluster, defaultNacosGroup, NacosClient,
    NacosConfigClient, nacosErrors, type NacosInstance, type NacosName, NacosNamingClient,
    type NacosRegistration, type NacosServiceInfo, type NacosServiceKey
'@settee/nacos/server':
  ./src/server.ts: >-
    type ConfigStore, errorCodes, type Fields, fieldsOf, type HttpAnswer, type HttpCall,
    type NacosCaller, type NacosServer, type NacosServerOptions, type NacosService, refusal,
    type RequestCall, requirePassword, serveConfigs, type Session, startNacosServer, textOf

'@settee/sql/mysql':
  ./src/mysql/index.ts: >-
    type Assignment, type AssignmentList, type AstNode, type Between, type BinaryExpression,
    type BinaryOperator, type BitLiteral, type BooleanLiteral, type CallStatement, type CaseBranch,
    type CaseExpression, type Cast, type Collate, type ColumnReference, type ConvertUsing,
    createMysqlParser, createParseCache, type DdlStatement, type Default, defaultMysqlMode,
    type DeleteStatement, type DerivedTable, type DigestedMysql, type DmlStatement, type Exists,
    type Expression, type FunctionCall, functionCallsIn, type GroupBy, type Having, type HexLiteral,
    type Identifier, type InList, type InQuery, type InsertColumns, type InsertQuery,
    type InsertSet, type InsertSource, type InsertStatement, type InsertValues, type Interval,
    type Into, type IsTest, type JoinedTable, type JsonArrow, type Like, type Limit,
    type LockingClause, type LockTablesStatement, type LogicalExpression, type Match, type MemberOf,
    type MysqlJsonValue, type MysqlMode, type MysqlParseLimits, type MysqlParser,
    type MysqlParserOptions, type MysqlShape, type MysqlStatement, type NamedTable,
    type NamedWindow, type NullLiteral, type NumberLiteral, type OdbcEscape, type OpaqueStatement,
    type OrderBy, type OrderItem, type Parameter, parametersIn, type Parenthesized,
    type ParenthesizedQuery, type ParenthesizedTables, type ParseCache, type ParseCacheOptions,
    parseJsonValue, parseMysql, parseSqlMode, type PartitionList, type PreparedStatement,
    type QuantifiedComparison, queriesIn, type Query, type QueryBody, type Range, readJsonSql,
    type Returning, type Row, type RowAlias, type SelectBlock, type SelectItem,
    type SelectStatement, type SequenceValue, type SetItem, type SetNames, type SetOperation,
    type SetOther, type SetStatement, type SetTransaction, type SetUserVariable, type SetVariable,
    type ShowStatement, type SourceValue, sqlErrors, type Star, type StringLiteral, type Subquery,
    type SystemVariable, type TableBlock, type TableFunction, type TableName, type TableReference,
    type TableReferences, tablesOf, type TableUse, type TemporalLiteral, type TransactionStatement,
    type UnaryExpression, type UpdateStatement, type UserVariable, type UserVariableAssignment,
    type UseStatement, type ValuesBlock, type ValuesReference, type ValuesRow, type VariableScope,
    walkMysql, type Where, type WindowList, type WindowSpecification, type WithClause,
    withoutParentheses, type WithTable, writeJsonSql, type XaStatement
'@settee/sql/postgres':
  ./src/postgres/index.ts: >-
    createParseCache, type DeleteStmt, type InsertStmt, loadPostgresGrammar, type MergeStmt,
    type Node, nodeOf, type ParseCache, type ParseCacheOptions, type ParseResult,
    type PostgresGrammar, type RangeVar, type ReturningClause, type SelectStmt, type SqlText,
    type Statement, type StatementNode, type Token, type TransactionStmt, type UpdateStmt,
    type WithItem, withItemsOf
'@settee/sql/text':
  ./src/text/index.ts: >-
    type DatabaseSystem, digestOf, findPlaceholders, type Lifted, liftLiterals, maxDigestedLength,
    openComments, type Placeholder, type QuotingMode

'@settee/wasm/functions':
  ./src/functions/index.ts: >-
    type Caller, type FunctionLimits, type FunctionOptions, FunctionPool, type FunctionRequest,
    type FunctionResponse, type HostCallKind
'@settee/wasm/host':
  ./src/host/index.ts: >-
    type AbiVersion, bufferTypes, checkHeader, decodePairs, encodePairs, findAbiVersion, HeaderList,
    type HeaderMap, type HeaderPair, HostCallError, type HostCalls, HostContext, hostStatus,
    type InstanceOptions, type LocalResponse, mapTypes, type ModuleLogLevel, type ModuleMemory,
    type ProxyWasmInstance, startInstance
'@settee/wasm':
  ./src/internal.ts: >-
    loadModule, type LoadOptions, type WasmErrorCode, wasmErrors, type WasmModule, webAssembly

'@settee/dbproxy/api':
  ./src/api.ts: >-
    EngineReport, type MoveProgress, type NotableStatement, type ReplicaStatus, type Route,
    shardingApi, type ShardingStatus, type StatementCounts
'@settee/dbproxy/module':
  ./src/module.ts: sharding
'@settee/dbproxy/proxy':
  ./src/proxy.ts: >-
    auditVariable, createProxyApp, dialectOf, explain, findRules, loadDialect, proxySettings,
    type ProxySettings, readAudit, renderAudit, resolveRuleLiterals, verdicts
  ./src/compat/run-move.ts: runMove

'@settee/jraft/cli':
  ./src/cli.ts: cli

'@settee/state/api':
  ./src/api.ts: stateApi
'@settee/state/module':
  ./src/module.ts: state

'@settee/access/api':
  ./src/api.ts: >-
    accessApi, type CertificateRow, type FileRow, fingerprintPattern, type InstanceRow,
    type TokenRow, type TrafficRow
'@settee/access':
  ./src/internal.ts: accessError, createProver, type RuleFile
'@settee/access/module':
  ./src/module.ts: access
'@settee/access/server':
  ./src/server/module.ts: accessServer
'@settee/access/testing':
  ./src/testing.ts: TestAccess, type TestToken
'@settee/access/threads':
  ./src/threads.ts: AccessFeed, type AccessUpdate, ThreadAccess, type TrafficBatch

'@settee/boot/access':
  ./src/http/access.ts: >-
    type AccessOptions, assertMayServe, authenticateRequest, checkHost, checkJson, checkPage,
    checkToken, readCookie -> settee/boot, readHost, readTokens, refuseApplication,
    requireAuthentication, tokenCookie, unauthorizedError
'@settee/boot/api':
  ./src/api.ts: >-
    Applied, Chain, ChainExport, Change -> settee/boot, countUpTo, deprecatedField, differenceOf,
    Door -> settee/boot, eventMethod, Incident -> settee/boot, type KeyChange,
    ListenerInfo -> settee/boot, Need -> settee/boot, Overview -> settee/boot, requestFields,
    type Shown -> settee/boot, type ShownBy -> settee/boot, StoryEntry -> settee/boot,
    type StoryLine -> settee/boot, systemApi -> settee/boot, TimelineEntry -> settee/boot,
    type TimelineEvent -> settee/boot
'@settee/boot/archive-api':
  ./src/archive-api.ts: ArchiveStatus, timeRangeFields
'@settee/boot/archive':
  ./src/archive.ts: >-
    type Archive, type ArchiveCursor, type ArchivePage, archiveSettings, createModuleArchive,
    describeIncompleteSearch, explainNotFound, findArchiveIncidents, parseTimeRange,
    type RecordCodec, type RecordReader, type RecordWriter, type TimeRange
  ./src/compat/modules.ts:
'@settee/boot/messages':
  ./src/message-catalog.ts: bootCatalog
'@settee/boot/testing':
  ./src/testing.ts: type Answer, ask, type AskOptions, follow, type Following, until

'@settee/cluster/api':
  ./src/api.ts: clusterApi, type NodeRow, type Nodes, type RaftView
'@settee/cluster/backup':
  ./src/backup.ts: isRaftUrl, openEngine, readRaftCut, writeCut, writeRaftCut
  ./src/compat/read-cut.ts: readCut
'@settee/cluster/module':
  ./src/module.ts: cluster
'@settee/cluster/testing':
  ./src/testing.ts: TestCluster

'@settee/config/api':
  ./src/api.ts: >-
    ApplicationRow, ApplicationView, Changed, configApi, DocumentRow, hidden, InstanceRow,
    planDefaults, Release, RolloutView, SettingRow, settingsGroup, Startup, VersionRow
'@settee/config/module':
  ./src/module.ts: >-
    config, type ConnectedInstance, connectedInstancesOf, type DocumentKey, type Documents,
    documentsOf
  '@settee/boot/internal/reports': type LatestReport, LatestReports
'@settee/config/nacos':
  ./src/nacos/module.ts: createNacosModule, type LoadNacosService, nacos

'@settee/drivers':
  ./src/internal.ts: >-
    type AnswerLimit, type Call, type Cell, type Column, type Conflict, ignore, inDriver,
    keepContext, limitAnswers, type Link, type LinkReader, type LinkRow, maxNameLength, memoize,
    onSettled, type Outcome, type OutsideWrites, outsideXid, override, type Reader, refuse,
    type RoutedSession, type RouteOutcome, runOutside, spanAbove, type Statement,
    type StatementWatch, type Summary, onSettled as tellEnd, trackStatement, WatchedStatement,
    watchStatement
'@settee/drivers/mysql':
  ./src/mysql/index.ts: >-
    adoptConnection, type ApplicationSession, asSent, type AtConnection, type Attach,
    type BoundValue, callbackPoolOf, type ConnectAt, type Connection, copyWith, createPoolLike,
    defaultQuoting, type DriverPool, emitterBehind, type ExecuteCommand, interceptModule,
    interceptMysql, InternalSession, isExecute, isIntercepted, isMysqlTarget, isPoolClosed,
    isPrepare, isQuery, type Mysql2Command, type Mysql2Connection, type Mysql2Packet,
    type Mysql2Pool, type Mysql2PoolLike, type MysqlAddress, type MysqlSession, type MysqlSource,
    type MysqlTarget -> settee/at/mysql, type OwnSession, type QueryCommand, type QueryFactory,
    type RawResult, type RawValue, readsBinaryLog, type ResultHeader, ServerStatus,
    type SessionState, socketlessOptions, sourceBeside, type StatementCall, type StatementResult,
    type StatementText, socketlessOptions as unplugged, writeLiteral, writeValues
'@settee/drivers/postgres':
  ./src/postgres/index.ts: >-
    addressOf, addTransaction, asPool, type AtPool -> settee/at/postgres,
    createPhaseTwoPool as besidePool, type ClientMode, type Connection, createPhaseTwoPool,
    createSpareConnection, type DriverClient, type DriverQuery, type Handled, ignoreError,
    interceptClient, interceptPool, interceptSql, isDriverPool, isIntercepted, isPgClient,
    isPostgresJs, type JsRoot, keepCalls, type LeadingStatement, limitPool,
    openSeparate as openBeside, openLike, openSeparate, openSeparateSql,
    openSeparateSql as openSqlBeside, type PgClient, type PgClientLike, type PgField, type PgMode,
    type PgModuleLike, type PgPool, type PgQuery, type PgResult, type PgSession, type PgSingle,
    type PhaseTwoPool, type PlainQuery, type PlainQueryClass, type PhaseTwoPool as PoolBeside,
    type PostgresJsLike, queryClassOf, queueOf, quoteIdentifier, rawText, runOnce,
    type SpareConnection, type SqlMode, sqlState, transactionStatus, withConnection, withOwn,
    wrapModule
  ./src/postgres/routed/classes.ts: >-
    type ClientClass, type DriverPool, extendClient, extendPool, type PoolClass

'@settee/guard/api':
  ./src/api.ts: Figures, guardApi, recentSeconds, ResourceRow
'@settee/guard/module':
  ./src/module.ts: guard
'@settee/guard/server':
  ./src/server/module.ts: guardServer, type RuleStore

'@settee/journal/archive':
  ./src/archive/index.ts: >-
    Archive, type ArchiveCursor, type ArchiveGap, type ArchiveOptions, type ArchivePage,
    type ArchiveQuery, type ArchiveStatus, type RecordCodec, type RecordReader, type RecordWriter
'@settee/journal/backup':
  ./src/backup.ts: type HeldFile, holdLogFiles, readLegacyState, writeFileJournalGroup
'@settee/journal/damage':
  ./src/damage/index.ts: >-
    applyRewrite, type ByteRange, describeRanges, type FileDamage, type GroupRepair,
    type GroupRepairOptions, inspectFile, type Inspection, isFiller, keepAside, type LostRange,
    overlaps, planDirectory, planRewrite, readAroundBadPages, repairGroup, type Rewrite, Scrubber,
    type ScrubberOptions, segmentPath, StoredLogCheck, writeDurably
'@settee/journal/in-memory':
  ./src/in-memory.ts: createMemoryJournalGroup, createReplica, nodeFiles
'@settee/journal':
  ./src/internal.ts: >-
    type AppendOptions, checkStreamName, type ConvertLegacyLog, createFileJournal,
    createFileJournalGroup, createMemoryJournal, createMemoryJournalGroup, createReplica,
    createRetainingJournal, createRetainingMemoryJournal, type Done, type FileJournalGroupOptions,
    type FileJournalOptions, isNoSpace, type Journal, JournalCut, journalError, journalErrors,
    type JournalFile, type JournalFiles, type JournalGroup, type JournalOwner, type JournalState,
    type JournalStats, type Leader, type LegacyJournal, type LegacyLog, loadMachine, lockDir,
    type MachineSource, measureFlushes, type MemoryJournal, type MemoryJournalGroup,
    type MemoryJournalOptions, nodeFiles, parseSegmentName, parseSnapshotName, readFully,
    type RecordPlace, refuseUnreadable, type Replica, type ReplicaObserver, type ReplicaOptions,
    type ReplicaState, type ReplicaStats, type RetainingJournal, runBeside, type StateMachine,
    unpack, writeFully

'@settee/login/module':
  ./src/module.ts: login

'@settee/observe/alerts':
  ./src/alerts/module.ts: alerts
'@settee/observe/api':
  ./src/api.ts: >-
    observeApi, Operation, SeriesPoint, seriesStepOf, ServiceMap, StoreState, Trace, TraceLog,
    TraceSpan, TraceSummary
'@settee/observe':
  ./src/internal.ts: createMetrics, type Metrics, type MetricsOptions
'@settee/observe/span-tree':
  ./src/span-tree.ts: >-
    buildSpanTree, endOf, findCauses, type SpanNode, type SpanTree, withDescendants
'@settee/observe/store':
  ./src/store.ts: observeAll, type StoreInstance, storeOf, type StoreInstance as StorePart
'@settee/observe/testing':
  ./src/testing.ts: makeBigTrace, makeHostileTrace, spanAt, traceOf
'@settee/observe/threads':
  ./src/trace/threads.ts: createThreadTracer, recordThreadSpan, type ThreadSpan

'@settee/raft/kv/api':
  '@settee/kv/internal/api': type KeyRow, kvApi, type LockRow, type StoreStatus
'@settee/raft/kv/module':
  '@settee/kv/internal/module': kv
'@settee/raft/kv':
  '@settee/kv/internal': >-
    connectKv -> settee/kv, type Expiry -> settee/kv, type KeySelector -> settee/kv,
    type KvChange -> settee/kv, type KvClient -> settee/kv, type KvClientOptions -> settee/kv,
    type KvCondition -> settee/kv, type KvEntry -> settee/kv, kvErrors -> settee/kv,
    type KvEvent -> settee/kv, type KvLease -> settee/kv, type KvLimits -> settee/kv,
    type KvLock -> settee/kv, type KvLockStatus -> settee/kv, type KvNodeStatus -> settee/kv,
    type KvOperation -> settee/kv, type KvPage -> settee/kv, type KvPosition -> settee/kv,
    type KvRangeStatus -> settee/kv, type KvSequence -> settee/kv, type KvServer -> settee/kv,
    type KvServerOptions -> settee/kv, type KvStatus -> settee/kv, type KvTransaction -> settee/kv,
    type KvTransactionResult -> settee/kv, type KvView -> settee/kv, type KvWatch -> settee/kv,
    type LockOptions -> settee/kv, type ReadOptions -> settee/kv, type ScanOptions -> settee/kv,
    startKvServer -> settee/kv, type WatchOptions -> settee/kv

'@settee/console/api':
  ./src/compat/api.ts: >-
    type Branch, type Cells, type Component, type DirtyRow, type DirtyRows, type Endpoint,
    type Lock, type Overview, type RepairChoice, type RepairOrder, type SeriesPoint,
    type ServiceCounts, type ServiceDetail, type ServiceSummary, type Subscriber,
    type TimelineEntry, type TimelineKind, type TransactionCounts, type TransactionDetail,
    type TransactionPage, type TransactionState, type TransactionSummary, type Wait
'@settee/console':
  ./src/internal.ts: consoleDir
  ./src/compat/build-console.ts: buildConsole, consoleErrors
'@settee/console/messages':
  ./web/messages/index.ts: >-
    capitalize, createFormat, createTranslate, defineMessages, defineMessages as defineWords,
    extendMessages, extendMessages as extendWords, type Format, type Language, type Messages,
    type Translate, translateCatalog, type Messages as Words
'@settee/console/web':
  ./web/index.ts: >-
    addressOf, type Api, ApiError, ApplicationLink, applicationLinkOf, ApplicationPanels,
    applicationPattern, ArchivePager, archivePresets, askLogin, BackLink, Breakable, Card, change,
    ChangeTable, type ChartMark, Choice, CodeSnippet, type Column, CopyButton, type CountProps,
    Counts, defaultPresets, EmptyState, Facts, FilterLinks, follow, Found, type Happening,
    IncidentNotices, Label, latePage, linkTo, Loaded, type Localizer, PageHead, type PageProps,
    Panel, ReasonDialog, RecordTable, SearchField, type Section, SeriesChart, sinceAndUntilOf,
    StillList, system, timeBoundsOf, Timeline, type TimeRange, timeRangeFields, timeRangeOf,
    TimeRangePicker, type Tone, useAnswer, useChange, useMessages, useModuleMessage, useSections,
    useServerNow, useTitle, useUser, useWidth
  ./web/compat/aliases.ts: NeedNotices, usePerson, useTell, useWords, type Speaker
'@settee/console/words':
  ./web/messages/index.ts: >-
    capitalize, createFormat, createTranslate, defineMessages, defineMessages as defineWords,
    extendMessages, extendMessages as extendWords, type Format, type Language, type Messages,
    type Translate, translateCatalog, type Messages as Words

'@settee/server/application':
  ./src/application.ts: createApp -> settee
'@settee/server/backup':
  ./src/backup/index.ts: >-
    checkBackup, type FolderRepair, repairFolder, restoreBackup, type Summary, takeOffline
'@settee/server/direct-commands':
  ./src/direct-commands.ts: directCommands
'@settee/server/testing':
  ./src/testing/index.ts: >-
    createManualTime, type ManualTime, startTestEnvironment, type TestEnvironment

'settee/at/internal':
  '@settee/at/internal': >-
    type AnswerLimit, answerLimitOf, createUndoDeletion, createWatch, inDriver, keepContext,
    type LockEnvironment, otherTransaction, type Outcome, override, refuse, reportFailed,
    retryOnConflict, runOutside, tablesOfUndoLog, trackStatement, watchStatement
'settee/at/internal/forms':
  '@settee/at/internal/forms': >-
    type Cell, type Form, formGroups, mysqlSchema, mysqlSeed, postgresSchema, postgresSeed
'settee/at/internal/mysql':
  '@settee/at/internal/mysql': >-
    analyzeMysql, type ApplicationSession, asSent, type AtConnection, createAtConnection,
    createOwnConnections, createPlanner, defaultQuoting, errnoOf, type ExecuteCommand,
    interceptMysql, isExecute, isIntercepted, isMysqlTarget, isPrepare, isQuery, modeOf,
    type Mysql2Command, type Mysql2Connection, type Mysql2Packet, type Mysql2Pool,
    type Mysql2PoolLike, type MysqlOptions, type MysqlSession, type MysqlSource, openMysqlDatabase,
    parseStatements, queryCatalog, type QueryCommand, type QueryFactory, questionIn, readsBinaryLog,
    resourceIdOf, type ResultHeader, rollbackSql, type SessionState, sourceBeside,
    type StatementCall, withSession, writeLiteral, writeValues
'settee/at/internal/postgres':
  '@settee/at/internal/postgres': >-
    addTransaction, type AtPool -> settee/at/postgres, checkBackslash, type ClientMode,
    type Connection, defaultResourceId, type DriverClient, type DriverQuery, type Handled,
    inOwnTransaction, interceptPool, isDriverPool, isIntercepted, keepCalls, limitPool, openLike,
    openPostgresDatabase, parseStatements, type PgClient, type PgMode, type PgModuleLike,
    type PgPool, type PgQuery, type PgResult, type PlainQuery, type PlainQueryClass,
    type PostgresOptions, queryClassOf, queueOf, rawText, refuseOnPool, runOnce, splitStatements,
    sqlState, transactionPlan, type TransactionPlan, transactionStatus, withConnection
'settee/commands':
  ./src/commands.ts: type CommandInfo, listCommands, runCli
'settee/tx/internal':
  '@settee/tx/internal': >-
    type AnsweredRequest, type AnswerTo, type AtEnvironment, type BranchCall, type BranchOutcome,
    type BranchPort, type BranchRegistration, type CallType, ChannelTable, type CoordinatorLink,
    type CoordinatorMachine, CoordinatorShell, type CoordinatorState, createCoordinatorMachine,
    createUndoDeletion, failedOutcome, type Outcome, readModel, reportFailed, type RequestOf,
    type Resource, ResourceManager, retryOnConflict, SeataCall, SeataPeer, type SeataPeerOptions,
    Session, type Transaction, TransactionManager
'settee/xa/internal':
  '@settee/xa/internal': >-
    createAlias, type Ending, Errno, keepSuccess, limitsOf, MysqlDatabase, PostgresDatabase,
    type XaBranch, type XaDatabase, XaResource, type XaWork

'@settee/gateway/api':
  ./src/api.ts: >-
    gatewayApi, GatewayReport, GatewayRow, GatewayView, ImportStatus, LinkStatus, reportLimits,
    SiteStatus
'@settee/gateway/module':
  ./src/module.ts: Gateway, gatewayModule, gatewayOf, gatewaySettings
'@settee/gateway/run':
  ./src/run/command.ts: listRunOptions, runGateway
'@settee/gateway/server':
  ./src/server/module.ts: gatewayServer
  ./src/server/gateway-kind.ts: summarize
'@settee/gateway/testing':
  ./src/testing/index.ts: >-
    type FileFields, type LinkedSite, type LinkedSiteOptions, startLinkedSites, type TestGateway,
    type TestGatewayOptions, TestSite

'@settee/mesh/api':
  ./src/api.ts: >-
    type Configuration, documentKey, type EndpointRow, meshApi, type Problem, problemsOf,
    reportLimits, type RouteRow, SidecarReport, SidecarRow, SidecarView, type UpgradeRow
'@settee/mesh/config-reader':
  ./src/config/index.ts: advise, Field, type Files, filesIn
'@settee/mesh/config':
  ./src/config/document.ts: >-
    checkMeshDocument, type MeshDocument, readMeshFile, readMeshText, resolveMeshDocument
'@settee/mesh/embed':
  ./src/compat/members.ts:
  ./src/embed/index.ts: >-
    afterWrites, type BoltCall, type Cause, createFailure, createResolver, defaultLimits,
    defaultRetry, type Dial, type DubboCall, type Exchange, type Failure, fastjson2, type FrameCall,
    type Http2Exchange, type Interceptor, keepAlive, MeshProxy, quote, Registrations,
    type ResolvedEndpoint, type Resolver, sidecarAlpn, upstreamDefaults
'@settee/mesh/module':
  ./src/compat/members.ts:
  ./src/module.ts: SidecarInstance, sidecarModule, type SidecarModuleOptions
'@settee/mesh/run':
  ./src/run/command.ts: listRunOptions, runSidecar
'@settee/mesh/server':
  ./src/server/module.ts: meshServer

'@settee/runtime/api':
  ./src/api.ts: >-
    type ApplicationView, type FunctionRow, groupByApplication, reportLimits, runtimeApi,
    type RuntimeList, RuntimeReport, type RuntimeView
'@settee/runtime/run':
  ./src/run/command.ts: listRunOptions, runRuntime
'@settee/runtime/server':
  ./src/server/module.ts: runtimeServer

'@settee/tx/api':
  ./src/api.ts: >-
    Branch, type Cells, ChangedRow, ChangedRows, DirtyRow, DirtyRows, FailingBranch, Lock,
    OrphanedBranch, RepairChoice, SeriesPoint, StuckBranch, TimelineEntry, TimelineKind,
    TransactionCounts, TransactionDetail, TransactionOverview, TransactionPage, TransactionState,
    TransactionSummary, txApi, Wait, XaOutcome
'@settee/tx/module':
  ./src/module.ts: coordinatorAddressOf, tx
'@settee/tx/protocol':
  ./src/protocol/index.ts: >-
    type BatchResultMessage, type BranchCommitRequest, type BranchCommitResponse,
    type BranchRegisterRequest, type BranchRegisterResponse, type BranchReportRequest,
    type BranchReportResponse, type BranchRollbackRequest, type BranchRollbackResponse,
    BranchStatus, BranchType, clientFrameVersion, createFrameHeader, decodeFrameHeader,
    decodeMessage, defaultMaxFrameBytes, defaultMaxLockRows, encodeFrame, encodeHeartbeat,
    encodeMessage, ExceptionCode, formatLockKeys, formatXid, type FrameHeader, frameLength,
    FrameType, fromWireOrdinal, type GlobalBeginRequest, type GlobalBeginResponse,
    type GlobalCommitRequest, type GlobalCommitResponse, type GlobalLockQueryRequest,
    type GlobalLockQueryResponse, type GlobalReportRequest, type GlobalReportResponse,
    type GlobalRollbackRequest, type GlobalRollbackResponse, GlobalStatus -> settee/tx,
    type GlobalStatusRequest, type GlobalStatusResponse, type HeartbeatFrame, isVersionAtLeast,
    maxMergedMessages, maxXidLength -> settee/kit, type MergedMessage, mergedReplyForm,
    type MergedWarpMessage, type MergeResultMessage, type Message, type MessageFrame, MessageType,
    nameOf, parseLockKeys, parseXid, type RegisterRMRequest, type RegisterRMResponse,
    type RegisterTMRequest, type RegisterTMResponse, replyVersion, type RequestMessage,
    type ResponseMessage, type Result, ResultCode, type SingleMessage, type TableLocks,
    toWireOrdinal, type TransactionResult, type UndoLogDeleteRequest, type UnregisterRMRequest,
    type UnregisterRMResponse, type XidParts
'@settee/tx/resource':
  ./src/resource.ts: >-
    badOption, BarrierCallTracker, type BarrierConnection, barrierDatabaseOf, type BarrierDriver,
    barrierIdOf, type BarrierInterceptor, barrierLabelOf, type BranchDefinition, type BranchKey,
    type BranchPort, type BranchRegistration, BranchStatus, BranchType, branchXid -> settee/kit,
    type ChangedRow, type ChangedRows, defineBranch, type DirtyRow, type DirtyRows, formatLockKeys,
    interceptBarrier, isTableMissing, type JoinOptions, lockOnlyXid -> settee/kit, longOf,
    interceptBarrier as oversee, type BarrierInterceptor as Overseer, parseLockKeys,
    BarrierCallTracker as Passages, type RepairChoice, repairChoices, type Resource,
    type ResourceHost, runInNewBranch, type TransactionHost, txError, txMessageCatalog,
    type UndoLogKey
  ./src/compat/peer-members.ts:
'@settee/tx/server':
  ./src/server.ts: >-
    type CoordinatorOptions, type CoordinatorState, createTxServer, type LockWaitView,
    type RepairRequest as RepairOrder, type RepairRequest, type ResolveRequest as ResolveOrder,
    type ResolveRequest, type RetryRequest as RetryOrder, type RetryRequest, type TxServer,
    type TxServerOptions
  ./src/compat/read-model.ts: >-
    countTransactions, describeTransaction, listTransactions, type RepairChoice,
    type TransactionCounts, type TransactionDetail, type TransactionPage, type TransactionQuery,
    type TransactionSummary

'@settee/xa/check':
  '@settee/server/internal/tx-check': checkDatabase, type CheckOptions
'@settee/xa/cli':
  '@settee/server/internal/tx-check': cli

'@settee/mq/api':
  ./src/api.ts: >-
    applicationsOfGroup, ReplicaView as CopyView, DamagedFile, DeadLetter, GroupDelivery as Fate,
    GroupDelivery, GroupView, isGroupOf, MessageDetail as Life, LostMessage, MessageDetail,
    MessageList, MessageView, Move, mqApi, Quarantined, ReplicaView, type Terms, TopicDetail,
    TopicView
'@settee/mq/backup':
  ./src/backup.ts: >-
    checkReplica as checkCopy, checkReplica, quarantineDirAt, type QueueRepair, repairQueue
'@settee/mq/cli':
  ./src/cli.ts: cli, renderDamagedFiles, renderLost
'@settee/mq/module':
  ./src/module.ts: brokerOf, queueListenersOf as entrancesOf, mq, queueListenersOf, verifyQueueFile
'@settee/mq/relay':
  ./src/relay.ts: >-
    blankEnvelope, checkEnvelope, createRelay, type Envelope, type ExportBatch, isSamePosition,
    isValid, noPosition, OutcomeError, position, type Position, type Relay, type RelayedBody,
    siteGroupPrefix, toPlainJson, type TransferItem, transferItems, type Transfers, transfersOf
'@settee/mq/rocketmq':
  ./src/rocketmq/module.ts: rocketmq

'@settee/saga/api':
  ./src/api.ts: >-
    type ActionResult, type AwaitedEvent, DefinitionView, Drawing, endings, EntryView, type Group,
    groups, type Offer, type Ordered, sagaApi, SagaDetail, SagaView, StateView
'@settee/saga/check':
  ./src/check-files.ts: type Checked, checkFiles
'@settee/saga/module':
  ./src/module.ts: saga
'@settee/saga/seata':
  ./src/seata/index.ts: >-
    type Services -> settee/seata, stateMachine -> settee/seata,
    type StateMachineOptions -> settee/seata, type StateMachineSource -> settee/seata

'@settee/scheduler/api':
  ./src/api.ts: >-
    Edited, FiringDetail, FiringView, formatTimes, ImportRequest, jobApi, JobDetail, JobList,
    JobView, Log, Mark, ShardView, statusLabels as standingWords, statusLabels,
    formatTimes as tellTimes, Why, WorkerView
'@settee/scheduler/durable':
  ./src/durable.ts: >-
    type Attempt, BarrierCallTracker, type BarrierInterceptor, type Checkpoint, configOf,
    type DurableApi, type DurableDesk, endedProblem, endedTrouble, HandledRun, interceptBarrier,
    lengthOfEntries, type Letter, linkOf, maxEntriesLength, maxEntryBytes, never, type StoredSignal,
    workerOf
  '@settee/tx/internal/resource': >-
    interceptBarrier as oversee, type BarrierInterceptor as Overseer,
    BarrierCallTracker as Passages
'@settee/scheduler/managed':
  ./src/managed.ts: configOf, createLink, NotAttemptedError, type PutRequest, Worker
'@settee/scheduler/module':
  ./src/module.ts: >-
    callName, type Firing, endedCompleteSince as historyCompleteSince, endedFiringsOf as historyOf,
    incidentDelayMs, isOver, isSaga,
    type Job, makeEndedFiring, patienceMs, scheduler, type Scheduler, schedulerOf, shortageOf
'@settee/scheduler/xxl-import':
  ./src/xxl/import/import.ts: type Ask, type Imported, importJobs, type ImportOptions
'@settee/scheduler/xxl':
  ./src/xxl/module.ts: xxl
