// An ESLint configuration that holds new and changed lines to 120 columns. ESLint's max-len cannot spare old lines.
import { execFileSync } from 'node:child_process'
import { dirname, join } from 'node:path'

const columns = 120
const root = dirname(import.meta.dirname)
const options = { cwd: root, encoding: 'utf8', maxBuffer: Infinity, stdio: ['ignore', 'pipe', 'inherit'] }
const run = (program, ...args) => execFileSync(program, args, options)
const git = (...args) => run('git', '-c', 'core.quotePath=false', ...args)
const sources = ['--', '*.ts', '*.tsx', '*.js', '*.mjs', ':!web/dist']

/** Returns a function that tells whether a line of a file is new since a commit. A file that only moved has none. */
function newSince(base) {
  const untracked = git('ls-files', '--others', '--exclude-standard', ...sources).split('\n')
  const hunks = new Map(untracked.map((name) => [join(root, name), [[1, Infinity]]]))
  const diff = git('diff', '--no-color', '--no-ext-diff', '--no-prefix', '--find-renames', '-U0', base, ...sources)
  let ofFile
  for (const [, name, first, count = 1] of diff.matchAll(/^\+\+\+ (.+?)\t?$|^@@ \S+ \+(\d+)(?:,(\d+))? @@/gm)) {
    if (name) hunks.set(join(root, name), (ofFile = []))
    else ofFile.push([+first, +count])
  }
  return (file, line) => hunks.get(file)?.some(([first, count]) => line >= first && line < first + count)
}

const base = run(join(import.meta.dirname, 'width-base')).trim()
const isNew = base ? newSince(base) : () => false

const width = {
  meta: { schema: [{ type: 'string' }] },
  create: (context) => ({
    Program() {
      context.sourceCode.lines.forEach((text, i) => {
        const { length } = [...text]
        if (length <= columns || !isNew(context.filename, i + 1)) return
        context.report({ loc: { line: i + 1, column: columns }, message: `${length} columns, more than ${columns}` })
      })
    },
  }),
}

// The base is an option so that another one invalidates ESLint's cache.
export default { plugins: { meridian: { rules: { width } } }, rules: { 'meridian/width': ['error', base] } }
