/** Keeps the buttons of a page while a dialog is open, so that new data does not close the dialog. */
import { useEffect, useState } from 'react'

/** Returns the value, and the function that freezes it until a dialog closes. */
export function useFrozenInDialog<Value>(value: Value): readonly [Value, () => void] {
  const [frozen, setFrozen] = useState<Value>()
  useEffect(() => {
    const unfreeze = (): void => setFrozen(undefined)
    document.addEventListener('close', unfreeze, true)
    return () => document.removeEventListener('close', unfreeze, true)
  }, [])
  return [frozen ?? value, () => setFrozen(value)]
}
