import type { Refusal } from './types.js'

/** The mesh refused the token, or has no edge that answers. */
export class MeshError extends Error {
  override name = 'MeshError'

  /** status is that of HTTP, or 0 without an answer. */
  constructor(message: string, readonly status = 0) {
    super(message)
  }
}

/** The code of a node's refusal, or 'unreachable' if no node or no identity provider has answered. */
export type ErrorCode = Refusal['code'] | 'unreachable'

/** A request to the calls API has failed. hint is the way out. */
export class ApiError extends MeshError {
  override name = 'ApiError'

  constructor(readonly code: ErrorCode, message: string, readonly hint = '', status = 0) {
    super(message, status)
  }
}

export const hasCode = (err: unknown, ...codes: ErrorCode[]): boolean => err instanceof ApiError && codes.includes(err.code)

/** Reports whether the same request may succeed in a moment. */
export const isTemporary = (err: unknown): boolean => hasCode(err, 'unreachable', 'unavailable', 'database_away', 'in_progress', 'too_many', 'limit')
