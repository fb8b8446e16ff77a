/** Opens and confirms the console's dialogs, in either language. */
import type { Locator, Page } from 'playwright-core'

/** Fills in the fields by their labels, and the operator's name and reason. */
export async function openDialog(
  within: Page | Locator,
  button: string,
  fields: Readonly<Record<string, string>> = {},
): Promise<Locator> {
  await within.getByRole('button', { name: button, exact: true }).first().click()
  const dialog = ('page' in within ? within.page() : within).getByRole('dialog')
  for (const [label, text] of Object.entries(fields))
    await dialog.getByLabel(label, { exact: true }).fill(text)
  const name = dialog.locator('[autocomplete=name]')
  if (await name.isEnabled()) await name.fill('ada')
  await dialog.locator('form textarea').fill('on call')
  return dialog
}

export async function submit(dialog: Locator): Promise<void> {
  await dialog.locator('[type=submit]').click()
}

/** Submits the dialog, and waits until the action has succeeded. */
export async function confirm(dialog: Locator): Promise<void> {
  await submit(dialog)
  await dialog.waitFor({ state: 'detached' })
}
