/** The rules of a resource, and the instances on which they are not in force. */
import { Found, Label, linkTo, Panel, useAnswer, useMessages } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { Figures, ResourceRow, RuleCoverage } from '../src/api.ts'
import { withoutVersion } from '../src/core/resource-name.ts'
import { ruleKinds, type RuleKind } from '../src/rules.ts'
import { guard } from './api.ts'
import type { ResourceName } from './guard-card.tsx'
import { pageMessages } from './page-messages.ts'
import { RuleDialog, RuleFacts, type RulePosition } from './rule-dialog.tsx'
import type { Draft } from './rule-fields.ts'

export function RulePanel(props: {
  readonly row: ResourceName
  /** Absent for a name that is no resource. */
  readonly calls?: { readonly direction: ResourceRow['direction']; readonly lastSecond: Figures }
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { row, calls } = props
  const { application, namespace, resource } = row
  const names: readonly unknown[] = [resource, withoutVersion(resource)]
  const kinds = ruleKinds.filter((kind) => kind !== 'system' || calls?.direction === 'inbound')
  const isShown = (kind: RuleKind, rule: Draft): boolean =>
    kind === 'system' ||
    names.includes(rule['resource']) ||
    (!calls && rule['refResource'] === resource)
  return (
    <Panel title={t('rules')}>
      <Found query={useAnswer(guard, 'rules', { application, namespace })}>
        {({ rules, version, isRollingOut, ...coverage }) => {
          const positionOf = (kind: RuleKind, index: number): RulePosition => ({
            row,
            version,
            isRollingOut,
            kind,
            rules: rules[kind],
            index,
          })
          const positions = kinds.flatMap((kind) =>
            rules[kind].flatMap((rule, index) =>
              isShown(kind, rule) ? [positionOf(kind, index)] : [],
            ),
          )
          return (
            <>
              <Notices
                row={row}
                isRollingOut={isRollingOut}
                isRunning={coverage.instanceCount !== 0}
              />
              {positions.length === 0 ? (
                <p className="quiet">{t(calls ? 'noRules' : 'noRulesOfName')}</p>
              ) : null}
              {positions.map((position) => (
                <RuleLine
                  key={keyOf(position)}
                  position={position}
                  coverage={coverage}
                  lastSecond={calls?.lastSecond}
                />
              ))}
              {calls && (
                <div className="guard-buttons guard-add">
                  {kinds.map((kind) => (
                    <RuleDialog
                      key={kind}
                      position={positionOf(kind, rules[kind].length)}
                      verb="add"
                    />
                  ))}
                </div>
              )}
            </>
          )
        }}
      </Found>
    </Panel>
  )
}

/** An open dialog follows its rule when the list shifts, and closes when the rule changes. */
function keyOf({ kind, rules, index }: RulePosition): string {
  const text = JSON.stringify(rules[index])
  const equalCount = rules.slice(0, index).filter((one) => JSON.stringify(one) === text).length
  return `${kind} ${text} ${equalCount}`
}

function Notices(props: {
  readonly row: ResourceName
  readonly isRollingOut: boolean
  readonly isRunning: boolean
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { row, isRollingOut, isRunning } = props
  return (
    <>
      {isRollingOut && (
        <p className="toned-notice" data-tone="active">
          {t('rollingOut')} <SettingsLink row={row} />
        </p>
      )}
      {!isRunning && (
        <p className="toned-notice" data-tone="waiting">
          {t('notRunning')}
        </p>
      )}
    </>
  )
}

function SettingsLink({
  row: { application, namespace },
}: {
  readonly row: ResourceName
}): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <a href={linkTo('/config/:application', { application, namespace })}>{t('showSettings')}</a>
  )
}

function RuleLine(props: {
  readonly position: RulePosition
  /** A control plane of release 0.4.0 does not send it. */
  readonly coverage: Partial<RuleCoverage>
  readonly lastSecond: Figures | undefined
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { position, coverage, lastSecond } = props
  const { kind, index, rules } = position
  const isTriggered = lastSecond?.rule?.kind === kind && lastSecond.rule.index === index
  const isRefusing = isTriggered && lastSecond.refusedCount > 0
  const gap = coverage.gaps?.find((one) => one.kind === kind && one.index === index)
  return (
    <div className="guard-rule">
      <div className="guard-acting">
        <h3>{t(`kind.${kind}`)}</h3>
        <code className="quiet">{`guard.${kind}[${index}]`}</code>
        {isTriggered ? (
          <Label tone={isRefusing ? 'waiting' : 'active'}>
            {t(isRefusing ? 'refusing' : 'monitoredCount')}
          </Label>
        ) : null}
      </div>
      {gap && (
        <p className="guard-acting guard-gap">
          <Label tone="bad">
            {t('notInForce', { missing: gap.instanceCount, count: coverage.instanceCount! })}
          </Label>
          <code>{gap.sample.join(', ')}</code>
          <SettingsLink row={position.row} />
        </p>
      )}
      <RuleFacts kind={kind} rule={rules[index]!} />
      <div className="guard-buttons">
        <RuleDialog position={position} verb="change" />
        <RuleDialog position={position} verb="remove" />
      </div>
    </div>
  )
}
