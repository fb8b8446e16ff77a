/** The scheduler's messages name commands. Where a page has a control for one, the console names that. */
const controls: readonly (readonly [RegExp, string])[] = [
  [/run "settee job retry"/, 'use "Retry" on the page of the job'],
  [
    /with "settee job retry .* with "settee job cancel .*/,
    'with "Retry" on its page, or dismiss it with "Discard"',
  ],
  [/run "settee job replay .* now"/, 'use "Replay from now" on the page of the job'],
]

export function rephrase(message: string): string {
  return controls.reduce((text, [command, control]) => text.replace(command, control), message)
}
