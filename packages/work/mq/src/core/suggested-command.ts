/** Writes the commands that incidents and errors suggest. */

/** Quotes a name with `|`, where a shell would run the command for the part before it. */
export function suggestCommand(command: string, ...names: readonly string[]): string {
  const words = names.map((name) => (name.includes('|') ? `'${name}'` : name))
  return ['settee mq', command, ...words].join(' ')
}
