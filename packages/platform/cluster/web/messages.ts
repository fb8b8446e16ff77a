/** The cluster's messages for the first page load; the others are in `page-messages.ts`. */
import { defineMessages, translateCatalog } from '@settee/console/internal/messages'
import { clusterCatalog } from '../src/message-catalog.ts'

export const clusterMessages = defineMessages(
  { nav: 'Nodes' },
  { nav: '节点' },
  {
    'incident.lost': '节点 {address} 已失联；请重新启动或将其移除',
    'incident.unreachable': '节点 {address} 在运行但无法连接；请检查 --cluster.advertise 和防火墙',
    'incident.troubled': '节点 {address} 无法接管：{problem}',
    'incident.unfitLeader': '节点 {address} 暂任主节点，直到有合格的节点可以接管：{problem}',
    'incident.versions': '节点 {address} 的版本为 {version}，主节点为 {own}；请完成升级',
    'incident.checkpoint': '检查点失败，日志持续增长：{problem}',
    'incident.takeover': '新的主节点尚未启动 {part}；请查看其日志',
    'incident.idleInstance': '已被接管的实例仍在运行；请停止它，或改用 replicas',
    'incident.unflushed': '数据库断电时可能丢失决定；请修改 {setting}',
    'incident.asynchronous': '备库提升时可能丢失决定；请修改 {setting}',
    'incident.twoPrimaries':
      '数据库 {database} 有多个主库（{problem}）；请停止旧主库或将其设为只读',
    'incident.databaseFull': '数据库 {database} 的磁盘已满（{problem}）；请释放磁盘空间',
    'incident.databaseDenied':
      '数据库 {database} 拒绝了控制平面的用户（{problem}）；请更正登录信息或授予权限',
    'incident.databaseConnections':
      '数据库 {database} 已无可用连接（{problem}）；请提高连接上限，或调低 --cluster.database-connections',
    'incident.databaseUnreachable': '无法连接数据库 {database}（{problem}）；请检查服务器和网络',
    'incident.databaseRefuses': '数据库 {database} 拒绝执行语句（{problem}）；请查看服务器日志',
    'incident.databaseHangs': '数据库 {database} 未及时响应（{problem}）；请检查它的锁、磁盘和备库',
    'incident.databaseBusy':
      '节点到数据库 {database} 的连接不够用（{problem}）；请检查负载，或调高 --cluster.database-connections',
    'incident.databaseOldTransaction':
      '数据库 {database} 无法清理租约的旧版本，写入越来越慢（{problem}）；请结束该事务',
    'incident.member':
      'Raft 成员 {name}（{address}）未参与投票；请启动它（磁盘丢失时加上 --cluster.replace）或将其移除',
    'change.addMember': '添加了 Raft 成员 {name}',
    'change.removeMember': '移除了 Raft 成员 {name}',
    'change.stepDown': '要求主节点让位',
    'change.forget': '移除了节点 {address}',
  },
  translateCatalog(clusterCatalog, {
    'cluster.otherToken':
      '它的令牌与主节点不同；更换令牌时，请先为所有节点设置 SETTEE_TOKEN=NEW,OLD',
    'cluster.tokenStillUsed':
      '它不接受服务仍在使用的令牌 {token}；在服务换用新令牌之前，请将其保留在 SETTEE_TOKEN 中',
    'cluster.untrustedByLeader':
      '主节点不信任其证书的 CA；使用新 CA 之前，请先将它加入所有进程的 --tls.ca',
    'cluster.leaderUntrusted':
      '它的 --tls.ca 缺少主节点证书的 CA；请等旧 CA 签发的证书全部停用后再移除',
    'cluster.certificateExpired': '它的证书已过期；请续期',
    'cluster.certificateLacksName': '它续期后的证书不包含 {name}',
    'cluster.unreachableFromLeader': '主节点无法连接它；请检查其证书、--cluster.advertise 和防火墙',
    'cluster.diskHangs': '它的磁盘已有 {seconds} 秒未完成写入',
    'cluster.diskUnwritable': '它的数据目录无法写入：{error}',
  }),
)
