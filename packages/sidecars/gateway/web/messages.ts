/** The messages of the navigation and of incidents. Those of the page are in `page-messages.ts`. */
import { defineMessages, translateCatalog } from '@settee/console/internal/messages'
import { gatewayCatalog } from '../src/message-catalog.ts'

const by = '网关“{application}”'
const actions = '的 {count} 个 TCC 操作无法确认或取消（如 {action} 的 {key}）'

export const gatewayMessages = defineMessages(
  { nav: 'Gateways' },
  { nav: '网关' },
  {
    'incident.gatewayFileRefused': `${by}拒绝了修改后的配置文件，其中的吊销也未生效：{reason}`,
    'incident.gatewayAuditFailing': `${by}无法写入审计日志，正在拒绝调用：{reason}；请检查 audit.dir`,
    'incident.gatewayLinkDown': `${by}与站点“{site}”没有连接：{reason}；请检查网络和该站点的网关`,
    'incident.gatewayImportNotOffered': `${by}有 {count} 项导入（如“{name}”）未由站点“{site}”提供；请对方以该名称导出，或删除该导入`,
    'incident.gatewayCertificateExpiring': `${by}的 {field} 将于 {expiresAt} 到期，之后无法建立连接；请续期`,
    'incident.gatewayExportStopped': `${by}已停止向站点“{site}”发送主题“{topic}”：“{problem}”；请排除原因，或用 settee mq skip {topic} %SITE%{siteId} @OFFSET 丢弃消息`,
    'incident.gatewayImportStopped': `${by}无法保存来自站点“{site}”的主题“{topic}”：“{problem}”`,
    'incident.gatewayExportGap': `${by}报告：站点“{site}”缺少主题“{topic}”中已确认的消息。对方的队列已重建或恢复；请用 settee mq replay 重新发送`,
    'incident.gatewayExportDiverged': `${by}报告：站点“{site}”拥有主题“{topic}”中本队列缺少的消息，本队列已重建或恢复；导出仍在继续，请核对双方的数据`,
    'incident.exportedActionWithdrawn': `${by}报告：来自站点“{site}”${actions}，因为它已不再导出；请在“tcc”下重新列出，直到这些操作结束`,
    'incident.importedActionWithdrawn': `${by}报告：位于站点“{site}”${actions}，因为它已不再导出；请对方在“tcc”下重新列出，直到这些操作结束`,
    'incident.exportedActionMisplaced': `${by}报告：来自站点“{site}”${actions}，因为 try 使用的是另一站点的名称；若该站点曾用此名（见日志），请将其加入该条目的“formerNames”`,
    'incident.importedActionMisplaced': `${by}报告：位于站点“{site}”${actions}，因为该站点不在配置文件中，或不接受本站点的原名；请列出该站点，或请对方设置“formerNames”`,
    'incident.gatewaySitesUnreadable': `${by}无法识别站点，新增或改名站点的主题和 TCC 操作正在等待：{reason}`,
    'incident.gatewaySiteUnknown': `${by}报告：站点“{site}”有未结束的 TCC 操作，但没有网关认识该站点；若它已改名，请在其条目中添加“id: {site}”`,
    'incident.gatewaySiteAmbiguous': `${by}报告：站点“{site}”的证书与原站点“{other}”不同，因此不会接手其未完成的工作；若是同一站点，请把 sites.{site}.id 设为“{other}”，否则设为“{id}”`,
    'incident.gatewayActionsLost': `${by}报告：本站点的协调器已恢复或重建，丢失了截至 {until} 在站点“{site}”发起的 TCC 操作；未结束的操作仍占用对方的预留，请向对方索取未结束的操作并处理`,
    'incident.exportedActionFailing': `${by}报告：来自站点“{site}”${actions}，错误为 {code}；请检查其提供者`,
    'incident.importedActionFailing': `${by}报告：位于站点“{site}”${actions}，错误为 {code}；请检查连接和该站点`,
  },
  translateCatalog(gatewayCatalog, {
    'gateway.stopping': '网关正在停止',
    'gateway.siteRemoved': '配置中没有站点“{site}”',
    'gateway.revoked': '证书 {fingerprint} 已被吊销',
    'gateway.notDialed': '该站点的网关尚未连接',
  }),
)
