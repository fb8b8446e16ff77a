/** The KCL compiler, from its Python library. `npm run setup:integration` runs this file. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { installOnce, programsFolder } from './install.ts'

export interface KclProgram {
  /** Relative to the working folder. */
  readonly files: readonly string[]
  /** What `-D NAME=VALUE` sets. */
  readonly options?: Readonly<Record<string, string>>
}

export interface KclResult {
  readonly yaml: string
  readonly json: string
  /** Empty if the program has succeeded. */
  readonly error: string
}

const runner = `
import json, os, sys
from kcl_lib import api
def run(program):
    options = [api.Argument(name=k, value=v) for k, v in program.get('options', {}).items()]
    files = [os.path.abspath(file) for file in program['files']]
    try:
        result = api.API().exec_program(api.ExecProgramArgs(k_filename_list=files, args=options))
        return dict(yaml=result.yaml_result + '\\n', json=result.json_result, error=result.err_message)
    except Exception as error:
        return dict(yaml='', json='', error=str(error)[:2000])
print(json.dumps([run(program) for program in json.loads(sys.argv[1])]))`

function findKcl(): Promise<string> {
  return installOnce(programsFolder, ['kcl-lib==0.13.2'], 'pip3', [
    'install',
    '--quiet',
    '--target',
  ])
}

/** Runs the programs in one process, and installs KCL at first use. */
export async function runKcl(cwd: string, programs: readonly KclProgram[]): Promise<KclResult[]> {
  const env = { ...process.env, PYTHONPATH: await findKcl() }
  const args = ['-c', runner, JSON.stringify(programs)]
  return JSON.parse((await promisify(execFile)('python3', args, { cwd, env })).stdout)
}

if (import.meta.main) await findKcl()
