/**
 * The JSX runtime with which the build compiles every page. It escapes the text, tooltip and label of
 * each element, so that no page can draw a direction mark, not even inside a translated sentence.
 * The values of fields and links are unchanged, because they go back to the server.
 */
import type { ElementType, Key, ReactElement } from 'react'
import * as runtime from 'react/jsx-runtime'
import { escapeText } from './plain-text.ts'

export { Fragment } from 'react/jsx-runtime'

type Props = Record<string, unknown>

function escapeNode(node: unknown): unknown {
  if (typeof node === 'string') return escapeText(node)
  return Array.isArray(node) ? node.map(escapeNode) : node
}

export function jsx(type: ElementType, props: Props, key?: Key): ReactElement {
  const escaped = { ...props }
  for (const name of ['children', 'title', 'aria-label'])
    if (name in props) escaped[name] = escapeNode(props[name])
  return runtime.jsx(type, escaped, key)
}

/** React treats the two alike in a production build. */
export const jsxs: typeof jsx = (...parameters) => jsx(...parameters)
