// The user's token. It is renewed when a node refuses it, and never by this device's clock, which may be wrong.
package meridian.client

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Deferred
import kotlinx.coroutines.async
import kotlinx.coroutines.withTimeout

/** A source that takes longer is asked again. */
private const val DEADLINE_MS = 10_000L

/** Gets a user's token, as from the app's backend. [ProviderTokens] is one, and so is [SignedIn]. */
public fun interface TokenSource {
    /** Returns null if the user is signed out, and throws if it cannot tell now. [renew] says that the mesh has refused the last token. */
    public suspend fun token(renew: Boolean): String?
}

/** The source runs in [scope], so that a caller who is cancelled does not lose a refresh token that works only once. Throws [ApiException]. */
internal class Tokens(private var source: TokenSource?, private val scope: CoroutineScope) {
    private var current: Deferred<String?>? = null

    fun use(token: String?) {
        source = TokenSource { token }
        current = null
    }

    /** It renews its token ahead of time, so it is asked for each request. */
    val signedIn get() = source as? SignedIn

    suspend fun get(): String? = (usable() ?: ask(renew = false)).await()

    /** Returns a token in place of one that was refused. All who find the same token refused share one renewal. */
    suspend fun renew(refused: String?): String? {
        val asked = usable()
        if (asked != null && asked.await() != refused) return asked.await()
        return (usable()?.takeIf { it !== asked } ?: ask(renew = true, refused)).await()
    }

    /** Passes on that the mesh has ended the sign-in of a token. */
    fun signedOut(token: String?) {
        signedIn?.let { it.signIn.signedOut(it, token) }
    }

    /** A Deferred that has failed counts as cancelled. */
    private fun usable() = current?.takeUnless { it.isCancelled || signedIn != null }

    private fun ask(renew: Boolean, refused: String? = null) = scope.async {
        val token = try {
            val own = signedIn
            val answer = scope.async { if (own == null) source?.token(renew) else own.signIn.token(own, renew, refused) } // It goes on after the deadline.
            withTimeout(DEADLINE_MS) { answer.await() }
        } catch (e: Exception) {
            throw e as? ApiException ?: ApiException(ErrorCode.UNREACHABLE, "the app could not get a token: ${e.message}", cause = e)
        }
        if (token.orEmpty().any { it !in '!'..'~' }) {
            throw ApiException(ErrorCode.INVALID, "the token has a space, a line break or a character outside ASCII", "return the token alone")
        }
        token
    }.also { current = it }
}
