/**
 * Prints, as a JSON array, the help of each command in its arguments. One process serves them all,
 * because a process for each would take a minute.
 */
const { runCli } = (await import(process.argv[2]!)) as {
  runCli: (argv: readonly string[]) => Promise<unknown>
}
const write = process.stdout.write.bind(process.stdout)
const texts: string[] = []
for (const command of process.argv.slice(3)) {
  let text = ''
  process.stdout.write = (chunk) => {
    text += String(chunk)
    return true
  }
  await runCli([...command.split(' '), '--help'])
  texts.push(text)
}
write(JSON.stringify(texts))

export {}
