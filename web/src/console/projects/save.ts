// Saves a form of a project without overwriting what somebody else has changed since its fields were first edited.
import { FetchError } from '../answer'
import { pathOf, type Project, type Webhook } from './answers'
import { entryOf, isSecret, onlyIn, patchOf, type Edits, type Field, type Group, type Originals } from './fields'
import type { Send } from './useChange'

/** Somebody else has changed some of the edited fields. project has their values. */
export class Conflict extends Error {
  constructor(
    readonly fields: Field[],
    readonly project: Project,
  ) {
    const labels = fields.map((f) => f.label).join(', ')
    super(`${labels}: somebody else has changed the project meanwhile. The form shows what is stored there now, and keeps your other entries`)
    this.name = 'Conflict'
  }
}

/** The node hides a secret, so any other version may have replaced it. Receivers clash if one that is to go has gone. */
function clashes(field: Field, edits: Edits, originals: Originals, project: Project): boolean {
  const [mine, original] = [edits[field.path], originals[field.path]]
  if (mine === undefined || !original) return false
  const stored = entryOf(project, field)
  if (typeof mine !== 'string') return onlyIn(onlyIn(original.entry as Webhook[], mine) ?? [], stored as Webhook[]) !== undefined
  return isSecret(field) ? original.version !== project.version : ![original.entry, mine].includes(stored)
}

const maxAttempts = 4

/** Returns the changed project. Throws Conflict, and what patchOf and send throw. */
export async function save(send: Send, groups: Group[], edits: Edits, originals: Originals, project: Project): Promise<Project> {
  const patch = patchOf(groups, edits, originals)
  const path = pathOf(project.id)
  for (let attempt = 1, known = project; ; attempt++) {
    const fields = groups.flatMap((g) => g.fields).filter((f) => clashes(f, edits, originals, known))
    if (fields.length > 0) throw new Conflict(fields, known)
    try {
      return (await send<{ project: Project }>(path, { method: 'PATCH', body: { ...patch, version: known.version } })).project
    } catch (err) {
      if (!(err instanceof FetchError && err.status === 409) || attempt === maxAttempts) throw err
      const now = (await send<{ project: Project }>(path, {})).project
      if (now.version === known.version) throw err // It was refused for another reason.
      known = now
    }
  }
}
