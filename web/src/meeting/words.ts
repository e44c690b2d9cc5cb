// What somebody is told who does not get into a meeting, or is out of it. retry says that asking again can help.
import { ApiError, type EndedCall } from '@meridian/client'
import { sentence } from '../edges'
import { t } from '../i18n'
import type { Problem } from '../problems'

/** The message for a failed request about a link or a meeting. */
export function refusalOf(err: unknown): Problem {
  const error = err instanceof ApiError ? err : undefined
  switch (error?.code) {
    case 'no_link':
      return { title: t('This link does not work'), text: t('It has expired, was withdrawn, or a part of it is missing. Ask the host for a new one.') }
    case 'locked':
      return { title: t('The meeting is locked'), text: t('Nobody else can come in. Ask the host to unlock it, then try again.'), retry: true }
    case 'removed':
      return { title: t('You were removed from the meeting'), text: t('Ask the host to let you in again.') }
    case 'ended':
    case 'no_call':
      return { title: t('The meeting has ended'), text: t('You can close this page.') }
    case 'suspended':
      return { title: t('That did not work'), text: t('This service is suspended. Ask whoever runs it.') }
    case 'limit':
    case 'too_many':
      return { title: t('Too much at once'), text: t('There are too many people, links or requests right now. Try again in a minute.'), retry: true }
    case 'not_host':
      return { title: t('Only a host can do that'), text: t('Ask a host of this call.') }
    case undefined:
    case 'unreachable':
    case 'unavailable':
    case 'database_away':
      return { title: t('The server cannot be reached'), text: t('Check your connection, then try again.'), retry: true }
    default:
      return { title: t('That did not work'), text: `${sentence(error!.message)} ${sentence(error!.hint)}`.trim(), retry: true }
  }
}

/** The message for the end of the user's part in a meeting. */
export function endOf({ reason, record, error }: EndedCall): Problem {
  switch (reason) {
    case 'left':
      return { title: t('You left the meeting'), text: t('The link lets you ask to join again.'), retry: true }
    case 'removed':
      return { title: t('You were removed from the meeting'), text: t('Ask the host to let you in again.') }
    case 'denied':
      return record?.locked ? refusalOf(new ApiError('locked', '')) : { title: t('You were not let in'), text: t('A host has turned down your request, locked the meeting, or withdrawn the link.') }
    case 'failed':
      return refusalOf(error)
    default:
      if (record && record.state !== 'ended') return { title: t('You are no longer in the meeting'), text: t('The link lets you ask to join again.'), retry: true }
      return { title: t('The meeting has ended'), text: t('You can close this page.') }
  }
}
