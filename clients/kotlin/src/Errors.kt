// How requests fail, and how long the library waits before it tries again.
package meridian.client

import java.io.IOException
import kotlin.random.Random
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.ensureActive

/** A request to the calls API has failed. [hint] is the way out. [status] is that of HTTP, or 0 without an answer. */
public class ApiException(
    public val code: ErrorCode,
    message: String,
    public val hint: String = "",
    public val status: Int = 0,
    cause: Throwable? = null,
) : IOException(message, cause) {
    /** The same request may succeed in a moment. */
    public val isTemporary: Boolean
        get() = code in setOf(ErrorCode.UNREACHABLE, ErrorCode.UNAVAILABLE, ErrorCode.DATABASE_AWAY, ErrorCode.IN_PROGRESS, ErrorCode.TOO_MANY, ErrorCode.LIMIT)
}

/** The code of a node's refusal, as the OpenAPI description has it. */
public enum class ErrorCode {
    INVALID, UNAUTHORIZED, FORBIDDEN, BLOCKED, NOT_CALLER, NO_PATH, NO_CALL, NO_USER, ENDED, ANSWERED, ANSWERED_ELSEWHERE, NOT_RINGING, NOT_IN_CALL, IN_CALL,
    NOT_HOST, NO_LINK, NOT_STARTED, LOCKED, REMOVED, STALE_KEY, SIGNED_OUT, KEY_REUSED, IN_PROGRESS, TOO_MANY, UNAVAILABLE, DATABASE_AWAY, INTERNAL,
    SUSPENDED, NO_PROJECT, LIMIT, NO_KEY, PASSKEYS_OFF, NO_ACCOUNT, NO_INVITATION, NO_PASSKEY, NO_PHOTO, EXISTS, EXPIRED, CHALLENGE, LAST_PASSKEY,

    /** No node, or no identity provider, has answered. */
    UNREACHABLE,

    /** The code is of a newer mesh. */
    UNKNOWN,
}

/** Returns null if [block] fails. The cancellation of the caller is no failure, and is thrown. */
internal suspend inline fun <T> orNull(block: () -> T): T? = try {
    block()
} catch (_: Exception) {
    currentCoroutineContext().ensureActive()
    null
}

/** Returns the milliseconds to wait after some failures in a row. They are spread, so that the devices of a failed node do not return together. */
internal fun pauseAfter(failures: Int): Long = (minOf(100L shl minOf(failures, 8), 15_000) * (1 + Random.nextDouble())).toLong()
