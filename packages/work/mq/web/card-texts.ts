/** The queue's texts that load with the overview page. */
export const cardTexts = {
  en: {
    nav: 'Messages',
    late: 'Group {group} is {duration} behind in topic {topic}',
    groups: 'Groups',
    lag: 'Lag',
    deadCount: 'Dead letters',
    'health.dead': '1 dead letter | {count} dead letters',
    'health.paused': 'Paused',
    'health.unserved': 'No consumer',
    'health.behind': 'Behind',
    'health.fine': 'Up to date',
  },
  zh: {
    nav: '消息',
    late: '{group} 消费 {topic} 已滞后 {duration}',
    groups: '消费组',
    lag: '堆积',
    deadCount: '死信',
    'health.dead': '{count} 条死信',
    'health.paused': '已暂停',
    'health.unserved': '无消费者',
    'health.behind': '消费滞后',
    'health.fine': '正常',
  },
}
