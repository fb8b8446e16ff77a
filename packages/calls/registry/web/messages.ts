/** The English and Chinese texts of the service pages. */
import { defineMessages } from '@settee/console/internal/messages'

export const registryMessages = defineMessages(
  {
    nav: 'Services',
    search: 'Filter by name or group',
    service: 'Service',
    group: 'Group',
    endpoints: 'Endpoints',
    endpointCount: '{count} endpoint | {count} endpoints',
    subscribers: 'Subscribers',
    changed: 'Changed',
    noEndpoint: 'no endpoint',
    noMatch: 'No service matches “{text}”',
    emptyTitle: 'No service has registered yet',
    emptyHint: 'A service registers automatically when its application starts:',
    gone: 'The service {dataId} is not registered',
    goneHint: 'It appears here as soon as it has a provider or a subscriber.',
    noEndpoints: 'This service has no provider.',
    startProvider:
      'Start a provider, or find out why it stopped. Callers are notified immediately; until then they use the last addresses they know.',
    noSubscribers: 'This service has no subscribers.',
    kept: 'lost, still listed',
    keptCount: '{kept} of {all} kept',
    release: 'Remove lost endpoints',
    releaseTitle: 'Remove {count} lost endpoint? | Remove {count} lost endpoints?',
    releaseHint:
      'Callers stop using them, even those that still answer. A provider that registers again is listed again.',
    zone: 'Zone',
    registered: 'Registered',
    pushed: 'Endpoint list',
    upToDate: 'up to date',
    behind: 'outdated',
    'incident.massOffline':
      '{keptCount} of {healthyCount} endpoints of “{dataId}” disappeared together without unregistering. They stay listed until they return or are replaced, at most for --registry.protect-for. Check these providers and the network. If they are permanently gone, choose “Remove lost endpoints”',
    'incident.paused':
      "“{by}” has paused the registry's pushes, so subscribers learn of no change, and new ones get no list; choose “Resume pushes” under Services",
    'incident.manyWithoutProvider': '{count} more services have callers but no provider',
  },
  {
    nav: '服务',
    search: '按名称或分组筛选',
    service: '服务',
    group: '分组',
    endpoints: '端点',
    endpointCount: '{count} 个端点',
    subscribers: '订阅者',
    changed: '变更时间',
    noEndpoint: '无端点',
    noMatch: '没有匹配“{text}”的服务',
    emptyTitle: '还没有服务注册',
    emptyHint: '服务开始提供调用时会自动注册：',
    gone: '服务 {dataId} 未注册',
    goneHint: '一旦出现提供者或订阅者，它就会显示在这里。',
    noEndpoints: '该服务没有提供者。',
    startProvider:
      '请启动提供者，或查明它为何终止；调用方会立即得知。在此之前它们沿用最后已知的地址。',
    noSubscribers: '该服务没有订阅者。',
    kept: '已失联，保留中',
    keptCount: '{all} 个中保留 {kept} 个',
    release: '移除失联端点',
    releaseTitle: '移除 {count} 个失联端点？',
    releaseHint: '调用方将不再使用它们，即使它们仍能应答。重新注册的提供者会再次列出。',
    zone: '机房',
    registered: '注册时间',
    pushed: '端点列表',
    upToDate: '最新',
    behind: '已过期',
    'incident.massOffline':
      '“{dataId}”的 {healthyCount} 个端点中有 {keptCount} 个未注销便同时失联。它们将保留至恢复或被替换，最长为 --registry.protect-for。请检查这些提供者和网络；若确已永久下线，请移除失联端点',
    'incident.paused':
      '“{by}”暂停了注册中心的推送，订阅者不会得知任何变更，新的订阅者也收不到列表；请恢复推送',
    'incident.manyWithoutProvider': '另有 {count} 个服务有调用方但没有提供者',
  },
  {
    'incident.noProvider': '服务“{dataId}”没有提供者，但 {callers} 正在调用它；请启动提供者',
    'incident.allDrained':
      '服务“{dataId}”的所有提供者都已摘流或被屏蔽，但仍有调用方；请恢复一个提供者的流量或解除屏蔽，或启动新的提供者',
    'incident.drainsUnreadable':
      '无法读取已摘流实例的列表（{problem}），已摘流的实例可能会收到调用；{advice}',
    'incident.overridesUnreadable':
      '无法读取权重和屏蔽列表（{problem}），权重、屏蔽和暂停可能不生效；{advice}',
    'incident.nacosUpdatesUnreadable':
      '无法读取 Nacos 实例的更新列表（{problem}），已下线的实例可能会收到调用；{advice}',
    'incident.staticInstancesUnreadable':
      '无法读取静态实例列表（{problem}），提供者列表可能缺少它们；{advice}',
    'change.setWeight': '将实例 {address} 的权重设为 {weight}',
    'change.resetWeight': '重置实例 {address} 的权重',
    'change.block': '屏蔽 {ip}',
    'change.unblock': '解除对 {ip} 的屏蔽',
    'change.pause': '暂停推送',
    'change.resume': '恢复推送',
    'change.addInstance': '添加“{dataId}”的静态实例 {address}',
    'change.removeInstance': '移除“{dataId}”的静态实例 {address}',
    'change.setInstances': '设置“{name}”的静态实例',
    'incident.xdsRejected':
      '位于 {address} 的 xDS 客户端“{node}”拒绝了 {type} 更新，仍在使用之前的配置；请排除它报告的原因：{problem}',
    'change.drain': '对“{application}”的实例 {address} 摘流',
    'change.undrain': '恢复“{application}”的实例 {address} 的流量',
    'change.release': '移除了“{dataId}”受保护的端点',
    'timeline.provided': '“{application}”注册为提供者',
  },
)
