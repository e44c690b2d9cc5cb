// Signing in at the mesh's OpenID Connect provider.
package meridian.client

import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.sync.Mutex
import kotlinx.coroutines.sync.withLock
import kotlinx.coroutines.withContext

private const val PROVIDER_TIMEOUT_MS = 10_000L

/**
 * The tokens of a user who has signed in at the mesh's OpenID Connect provider, and the `token` of that user's [Phone]. Showing the provider's page is
 * the app's job, as with AppAuth. Make one for each [storage]. Without a [project], users sign in at the provider of the default one.
 */
public class ProviderTokens(
    private val urls: List<String>,
    storage: Storage,
    private val transport: Transport = DefaultTransport(),
    private val project: String? = null,
) : TokenSource {
    private val api = Api(urls, transport = transport)
    private val kept = Slot(storage, "meridian.tokens")

    /** A renewal that is under way must not bring back the tokens of a user who signs out. */
    private val order = Mutex()

    /** Finishes a sign-in with the code from the provider's redirect, and the verifier of PKCE. Throws [ApiException]. */
    public suspend fun signIn(code: String, redirectUri: String, codeVerifier: String) {
        order.withLock { ask(mapOf("grant_type" to "authorization_code", "code" to code, "redirect_uri" to redirectUri, "code_verifier" to codeVerifier)) }
    }

    /** Takes the tokens that another library has got from the provider. */
    public suspend fun keep(idToken: String, refreshToken: String?): Unit = order.withLock { write(idToken, refreshToken) }

    /** Deletes the tokens. Call [Phone.signOut] first, which needs them. */
    public suspend fun signOut(): Unit = withContext(NonCancellable) { order.withLock { kept.write(null) } }

    override suspend fun token(renew: Boolean): String? = order.withLock {
        val tokens = kept.read()
        if (!renew) return tokens?.text("id_token")
        try {
            ask(mapOf("grant_type" to "refresh_token", "refresh_token" to (tokens?.text("refresh_token") ?: return null)))
        } catch (e: ApiException) {
            if (e.code == ErrorCode.UNAUTHORIZED) null else throw e
        }
    }

    /** Asks the provider's token endpoint, or the nodes if they add a secret. Only a status of 400, 401 or 403 is a refusal for good (RFC 6749 §5.2). */
    private suspend fun ask(grant: Map<String, String>): String {
        val provider = api.app(project).provider ?: throw ApiException(ErrorCode.INVALID, "the mesh has no identity provider", "set auth.oidc on its nodes")
        val endpoints = provider.tokenPath?.let { path -> urls.map { urlOf(it, path) } } ?: listOfNotNull(discover(provider.issuer))
        val form = queryOf(grant + ("client_id" to provider.clientId)).drop(1)
        for (endpoint in endpoints) {
            val request = HttpRequest("POST", endpoint, mapOf("Content-Type" to "application/x-www-form-urlencoded"), form)
            val response = transport.within(PROVIDER_TIMEOUT_MS, request) ?: continue
            val answer = fieldsIn(response.body) ?: continue
            val token = answer.text("id_token")
            if (response.status == 200 && token != null) return token.also { write(it, answer.text("refresh_token") ?: grant["refresh_token"]) }
            val error = answer.text("error")
            if (error != null && response.status in setOf(400, 401, 403)) {
                throw ApiException(ErrorCode.UNAUTHORIZED, "the identity provider refuses: $error", "sign in again", response.status)
            }
        }
        throw ApiException(ErrorCode.UNREACHABLE, "the identity provider does not answer", "try again in a moment")
    }

    private suspend fun discover(issuer: String): String? =
        transport.within(PROVIDER_TIMEOUT_MS, HttpRequest("GET", urlOf(issuer, "/.well-known/openid-configuration")))
            ?.let { fieldsIn(it.body) }?.text("token_endpoint")

    private suspend fun write(idToken: String, refreshToken: String?) =
        withContext(NonCancellable) { kept.write(mapOf("id_token" to idToken, "refresh_token" to refreshToken)) }
}
