/** The reference of the command line, read from the commands that the modules contribute. */
import { listCommands, type CommandInfo } from '../../../../packages/product/settee/src/commands.ts'
import { code, prose, renderPage, renderTable } from './markdown.ts'
import { readSectionName, subjects } from './nouns.ts'
import { defaultOf, usageOf } from './settings.ts'

export const cliFolder = 'docs/reference/cli'

/** The name of the page for the commands that have no noun. */
const general = 'general'

/** The index and the page of each noun, by path. */
export async function renderCli(): Promise<Map<string, string>> {
  const all = await listCommands()
  const optionsOf = (words: string) => all.find((one) => one.words === words)!.options
  // Apart from its argument, neither command has options of its own.
  const shared = { ...optionsOf('incidents'), ...optionsOf('acknowledge-break') }
  delete shared['mark']
  const nounOf = ({ words }: CommandInfo): string => {
    const [first] = words.split(' ')
    return all.some((one) => one.words.startsWith(`${first} `)) ? first! : general
  }
  const byNoun = Map.groupBy(all, nounOf)
  const nouns = [...byNoun.keys()].filter((noun) => noun !== general).toSorted()
  const pages = new Map([['docs/reference/cli.md', renderIndex(nouns, shared)]])
  for (const [noun, commands] of byNoun) {
    pages.set(`${cliFolder}/${noun}.md`, renderNoun(noun, commands, shared))
  }
  return pages
}

function renderIndex(nouns: readonly string[], shared: CommandInfo['options']): string {
  return renderPage(
    'Command line',
    'Commands have the form `settee NOUN VERB`. `settee --help` lists the nouns, `settee NOUN --help` the verbs of one noun, and `settee help` everything. Each flag can also be given as an environment variable: `--url` is `SETTEE_URL`.',
    `The [general commands](cli/${general}.md) have no noun. Among them are \`settee init\`, \`dev\`, \`server\`, \`apply\`, \`incidents\`, \`find\`, \`backup\` and \`restore\`. `,
    renderTable(
      ['Noun', 'Subject', 'Section of the console'],
      nouns.map((noun) => [
        `[${code(noun)}](cli/${noun}.md)`,
        subjects[noun] ?? '',
        readSectionName(noun) ?? '',
      ]),
    ),
    '## Shared options',
    'Every command that calls the control plane has these options. Only commands that change something have `--by` and `--why`; the default of `--by` is the name of the current user.',
    renderOptions(shared),
  )
}

function renderNoun(
  noun: string,
  commands: readonly CommandInfo[],
  shared: CommandInfo['options'],
): string {
  const [subject, section] = [subjects[noun], readSectionName(noun)]
  const introduction = [
    subject === undefined ? '' : `${subject}.`,
    section === undefined ? '' : `In the console, this is the section **${section}**.`,
    'Commands that call the control plane also have the [shared options](../cli.md#shared-options).',
  ]
  return renderPage(
    noun === general ? 'General commands' : code(`settee ${noun}`),
    introduction.filter((text) => text !== '').join(' '),
    ...commands.flatMap((command) => renderCommand(command, shared)),
  )
}

function renderCommand(command: CommandInfo, shared: CommandInfo['options']): string[] {
  const { words, usage, summary, details, options } = command
  const own = Object.entries(options).filter(([key, one]) => shared[key]?.summary !== one.summary)
  return [
    `## ${code(`settee ${usage}`)}`,
    prose(summary),
    details.trim() === '' ? '' : `\`\`\`text\n${details.replaceAll(/^\n+|\s+$/g, '')}\n\`\`\``,
    words === 'dev' || words === 'server'
      ? 'The options are in [Settings](../settings.md#control-plane).'
      : renderOptions(Object.fromEntries(own)),
  ]
}

function renderOptions(options: CommandInfo['options']): string {
  return renderTable(
    ['Option', 'Default', 'Description'],
    Object.entries(options).map(([key, setting]) => [
      code(usageOf(key, setting)),
      // The default of `by` depends on who generates the page.
      key === 'by' ? '' : code(defaultOf(key, setting)),
      prose(setting.summary),
    ]),
  )
}
