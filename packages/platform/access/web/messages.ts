/** The messages of `access` for the first page load; the others are in `page-messages.ts`. */
import { defineMessages } from '@settee/console/internal/messages'

export const accessMessages = defineMessages(
  {
    nav: 'Access',
    'incident.accessUnused':
      '"{name}" in {place} of access/{file} has matched nothing{hint}, so its rule may protect nothing. Correct the file, or choose “Accept” if the name is right | "{name}" in {place} of access/{file} has matched nothing{hint}, so its rule may protect nothing. The file has {count} such names. Correct it, or choose “Accept” for those that are right',
  },
  {
    nav: '访问控制',
    'incident.accessUnused':
      '规则文件 {file} 中有 {count} 个名称（如 {place} 中的 {name}）从未匹配任何对象，相应规则可能没有起到保护作用；请修正文件，或确认无误的名称',
  },
  {
    'incident.accessRefused': '{caller} 对 {resource} 的 {action} 操作被规则 {rule} 拒绝',
    'incident.accessLost':
      '{count} 个进程（如 {application}）保留着控制面已丢失的规则或吊销记录；请重新应用规则并再次吊销，然后运行 settee access publish',
    'incident.accessUnreadable': '{count} 个进程（如 {application}）无法读取当前规则：{problem}',
    'incident.accessOldFile':
      '规则文件 {file} 含有在保存它的版本中不起作用的拒绝项或名称。其拒绝项现已生效，但不会放行新的调用方；请检查文件并重新应用',
    'change.acceptUnused': '确认了访问规则 {name} 中未使用的名称',
    'change.set': '设置了访问规则 {name}',
    'change.delete': '删除了访问规则 {name}',
    'change.publish': '重新发布了访问规则和吊销记录',
    'change.createToken': '为 {service} 创建了令牌',
    'change.revokeToken': '吊销了令牌 {id}',
    'change.revokeCertificate': '吊销了证书 {fingerprint}',
    'change.restoreCertificate': '恢复了证书 {fingerprint}',
  },
)
