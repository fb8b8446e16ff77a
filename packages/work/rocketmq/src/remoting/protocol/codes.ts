/** The request and response codes of RocketMQ's remoting protocol. */

export const requestCodes = {
  sendLongForm: 10,
  pull: 11,
  readOffset: 14,
  writeOffset: 15,
  createTopic: 17,
  offsetByTime: 29,
  lastOffset: 30,
  firstOffset: 31,
  heartbeat: 34,
  leave: 35,
  sendBack: 36,
  endTransaction: 37,
  members: 38,
  /** To the client. */
  checkTransaction: 39,
  /** To the client. */
  membersChanged: 40,
  lock: 41,
  unlock: 42,
  checkFilter: 46,
  route: 105,
  clusterInfo: 106,
  /** To the client. */
  resetOffsets: 220,
  send: 310,
  sendBatch: 320,
  replyLongForm: 324,
  reply: 325,
  /** To the client. */
  pushReply: 326,
  litePull: 361,
  recall: 370,
} as const

/** The requests of `mqadmin`. */
export const adminCodes = {
  queryMessages: 12,
  brokerStatus: 28,
  viewMessage: 33,
  putSetting: 100,
  getSetting: 101,
  deleteSetting: 102,
  updateGroup: 200,
  topicStatus: 202,
  connections: 203,
  listTopics: 206,
  deleteGroup: 207,
  progress: 208,
  deleteTopic: 215,
  deleteRoute: 216,
  resetOffsets: 222,
  groupsOfTopic: 300,
  /** Passed on to the client. */
  consumerStatus: 307,
  topicConfig: 351,
} as const

/** The codes 10, 11 and 12 are absent, because clients treat a send with these codes as stored. */
export const responseCodes = {
  SUCCESS: 0,
  SYSTEM_ERROR: 1,
  SYSTEM_BUSY: 2,
  REQUEST_CODE_NOT_SUPPORTED: 3,
  MESSAGE_ILLEGAL: 13,
  SERVICE_NOT_AVAILABLE: 14,
  NO_PERMISSION: 16,
  TOPIC_NOT_EXIST: 17,
  PULL_NOT_FOUND: 19,
  PULL_RETRY_IMMEDIATELY: 20,
  PULL_OFFSET_MOVED: 21,
  QUERY_NOT_FOUND: 22,
  SUBSCRIPTION_PARSE_FAILED: 23,
  SUBSCRIPTION_NOT_EXIST: 24,
  SUBSCRIPTION_NOT_LATEST: 25,
  SUBSCRIPTION_GROUP_NOT_EXIST: 26,
  INVALID_PARAMETER: 29,
  CONSUMER_NOT_ONLINE: 206,
  ILLEGAL_OPERATION: 604,
} as const

export type ResponseName = keyof typeof responseCodes

/** The bits of a message's `sysFlag`. */
export const sysFlags = { compressed: 1, half: 4, commit: 8, rollback: 12 } as const

/**
 * The name of the one broker that clients see. It is the same on every node, because clients keep
 * offsets and locks under it.
 */
export const brokerName = 'settee'

export const clusterName = 'DefaultCluster'

/** The topic whose route a producer uses for a topic that has none. It holds no messages. */
export const templateTopic = 'TBW102'
