/**
 * A value as a tree. A large value is fetched on demand, and only the open parts are rendered, in
 * portions, so that its size does not slow the page down.
 */
import { addressOf, ask, useMessages } from '@settee/console/internal/web'
import { Button } from 'antd'
import { useMemo, useState, type ReactNode } from 'react'
import type { ValueView, WorkflowDetail } from '../src/api.ts'
import { workflows } from './api.ts'
import { workflowMessages } from './messages.ts'
import { parseValue, toNode, type RawValue } from './value-nodes.ts'

interface ValueProps {
  readonly detail: WorkflowDetail
  readonly value: ValueView
  /** Whether the first level is open at the start. */
  readonly isOpen?: boolean
}

const childrenPerPortion = 100
const textLengths = { first: 500, portion: 20_000 }
const maxNameLength = 200
const loadTimeoutMs = 60_000

export function Value(props: ValueProps): ReactNode {
  const { text, source, length } = props.value
  return (
    <div className="workflow-value">
      {text === undefined ? (
        <LargeValue key={`${source} ${length}`} {...props} />
      ) : (
        <Tree text={text} isOpen={props.isOpen === true} />
      )}
    </div>
  )
}

function LargeValue({ detail, value }: ValueProps): ReactNode {
  const { t, format } = useMessages(workflowMessages)
  const [state, setState] = useState<{ text?: string; problem?: string; isLoading?: true }>({})
  function load(): void {
    const { workflow, id, run } = detail
    const address = addressOf(workflows, 'value', { workflow, id, run, source: value.source })
    setState({ isLoading: true })
    ask(address, AbortSignal.timeout(loadTimeoutMs)).then(
      (response) => setState(response as { text: string }),
      (error: unknown) => setState({ problem: (error as Error).message }),
    )
  }
  if (state.text !== undefined) return <Tree text={state.text} isOpen />
  return (
    <>
      <Button size="small" loading={state.isLoading === true} onClick={load}>
        {t('value.load', { size: format.bytes(value.length) })}
      </Button>
      {state.problem && <p className="error-text">{t.text(state.problem)}</p>}
    </>
  )
}

function Tree({ text, isOpen }: { readonly text: string; readonly isOpen: boolean }): ReactNode {
  // The page renders every second, and the tree must not.
  return useMemo(() => <TreeNode value={parseValue(text)} isOpen={isOpen} />, [text, isOpen])
}

function TreeNode(props: {
  readonly name?: string
  readonly value: RawValue
  readonly isOpen?: boolean
}): ReactNode {
  const { t, format } = useMessages(workflowMessages)
  const node = useMemo(() => toNode(props.value), [props.value])
  const [isOpen, setOpen] = useState(props.isOpen === true)
  const [portionCount, setPortionCount] = useState(0)
  const name = props.name !== undefined && (
    <span className="quiet">{props.name.slice(0, maxNameLength)}: </span>
  )
  const more = (count: number): ReactNode =>
    count > 0 && (
      <Button size="small" type="link" onClick={() => setPortionCount(portionCount + 1)}>
        {t('value.more', { count: format.count(count) })}
      </Button>
    )
  if ('text' in node) {
    const shown = node.text.slice(0, textLengths.first + portionCount * textLengths.portion)
    return (
      <div>
        {name}
        <span data-string={node.isString}>{shown}</span>
        {more(node.text.length - shown.length)}
      </div>
    )
  }
  const length = isOpen ? Math.min(node.size, (portionCount + 1) * childrenPerPortion) : 0
  return (
    <details open={isOpen} onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>
        {name}
        {node.title}
      </summary>
      {Array.from({ length }, (_, index) => {
        const [childName, child] = node.childAt(index)
        return <TreeNode key={index} name={childName} value={child} />
      })}
      {isOpen && more(node.size - length)}
    </details>
  )
}
