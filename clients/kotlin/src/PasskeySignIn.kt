// The sign-in of a device with a passkey. It lasts until somebody signs the device out.
package meridian.client

import kotlin.math.abs
import kotlin.random.Random
import kotlinx.coroutines.CoroutineDispatcher
import kotlinx.coroutines.Deferred
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.async
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asStateFlow
import kotlinx.coroutines.launch
import kotlinx.coroutines.sync.Mutex
import kotlinx.coroutines.sync.withLock

private const val DEFAULT_PATH = "/v1/sign-in"
private const val FIRST_RETRY_MS = 15_000L
private const val MAX_RETRY_MS = 300_000L

/** The [code] and the [project] in the link of an invitation. */
public class InvitationCode(public val code: String, public val project: String?) {
    public companion object {
        /** Returns null for a text that is no such link. */
        public fun read(link: String): InvitationCode? = Regex("#(?:.*&)?invite=([\\w.-]+)(?:&|$)").find(link.trim())?.let {
            InvitationCode(it.groupValues[1], Regex("^[^#]*[?&]project=([\\w-]+)").find(link)?.groupValues?.get(1))
        }
    }
}

/**
 * Who is signed in. It is the `token` of a [Phone], which also takes [user] and [device] from it: the tokens work only with that ID. It gives no token
 * of another user who signs in later.
 */
public class SignedIn internal constructor(internal val signIn: PasskeySignIn, public val user: String, public val device: String) : TokenSource {
    override suspend fun token(renew: Boolean): String? = signIn.token(this, renew, null)
}

/**
 * Signs a device in with a passkey, and keeps its tokens. They are renewed while a [Phone] or an [Api] uses them.
 *
 * Every function may be called from any thread, and throws [ApiException], or what its callback throws, unless it says otherwise. A callback shows the
 * platform's dialog, as Android's CredentialManager does: it takes WebAuthn's options as JSON, and returns the credential as JSON.
 *
 * @param urls with the URLs and the [storage] of a phone, the nodes that it has seen are asked too. A wrong one is an IllegalArgumentException.
 * @param project default: the default project.
 * @param device the same for the life of the installation. Default: a random one, which is kept in the storage.
 * @param deviceName what the user's list of devices and passkeys shows.
 * @param path where the routes are.
 */
public class PasskeySignIn(
    private val urls: List<String>,
    private val storage: Storage,
    private val project: String? = null,
    private val device: String? = null,
    private val deviceName: String? = null,
    private val path: String = DEFAULT_PATH,
    private val transport: Transport = DefaultTransport(),
    dispatcher: CoroutineDispatcher = Dispatchers.IO,
) {
    private val scope = confinedScope(dispatcher)
    private val name = listOfNotNull("meridian.signin", project, path.takeIf { it != DEFAULT_PATH }).joinToString(".")
    private val signedIn = MutableStateFlow<SignedIn?>(null)
    private val order = Mutex()

    /** What was read or written last. */
    private var seen: Kept? = null
    private var unsaved: Unsaved? = null
    private var renewal: Deferred<Kept?>? = null
    private var failures = 0
    private var failedAt = 0L
    private var pauseMs = 0L

    init {
        mesh()
    }

    /** Who is signed in, once [restore], [register] or [signIn] has returned. It stays the same across renewals, and is null after any sign-out. */
    public val current: StateFlow<SignedIn?> = signedIn.asStateFlow()

    /** Returns the sign-in of an earlier run. It needs no network, and throws only if the storage cannot be read. */
    public suspend fun restore(): SignedIn? = scope.confined { read()?.let { signedIn.value } }

    /** Says whose an invitation is, without using it up. */
    public suspend fun invitation(code: String): OpenedInvitation = post("invitation", mapOf("code" to code), read = ::openedIn)

    /** Uses an invitation up: [create] makes a passkey, and the device signs in with it. */
    public suspend fun register(code: String, create: suspend (options: String) -> String): SignedIn =
        enter("register", mapOf("code" to code), create(post("invitation", mapOf("code" to code), read = ::optionsIn)))

    /** Signs in with the passkey that the user chooses in [get]. */
    public suspend fun signIn(get: suspend (options: String) -> String): SignedIn =
        enter("passkey", emptyMap(), get(post("challenge", emptyMap(), read = ::optionsIn)))

    /**
     * Ends the sign-in at the mesh, and deletes its tokens. The passkey stays. Call [Phone.signOut] first, which needs them. It returns false if the mesh
     * could not be told, which then lists the device until another one removes it. It does not throw.
     */
    public suspend fun signOut(): Boolean = detached {
        try {
            restore()?.let { Api(mesh(it)).signOutDevice(it.device) }
            true
        } catch (e: ApiException) {
            e.code == ErrorCode.SIGNED_OUT
        } finally {
            write(null)
        }
    }

    /** Deletes the tokens without telling the mesh. It does not throw. */
    public suspend fun forget(): Unit = detached { write(null) }

    internal suspend fun token(who: SignedIn, renew: Boolean, refused: String?): String? = scope.confined {
        val kept = readOf(who)
        when {
            kept == null -> null
            renew && kept.token == (refused ?: kept.token) -> renew(kept).await()?.of(who)?.token
            kept.age < 1 -> kept.token.also { renewIfDue(kept) }
            else -> orNull { renewIfDue(kept)?.await() }.let { readOf(who)?.token }
        }
    }

    /** Begins a renewal if one is due. */
    internal fun keepFresh() {
        scope.launch { seen?.let(::renewIfDue) }
    }

    /** Is told that the mesh has ended the sign-in of a token. Another than the present one may be of this sign-in, or of one before. The mesh knows. */
    internal fun signedOut(who: SignedIn, token: String?) {
        scope.launch { orNull { readOf(who) }?.let { if (it.token == token) write(null) else renew(it) } }
    }

    /** A caller who is cancelled does not lose the answer of a node. */
    private suspend fun <T> detached(block: suspend () -> T): T = scope.async { block() }.await()

    /** Is new each time, so that it has the nodes that a phone has stored meanwhile. */
    private fun mesh(who: SignedIn? = null) = Mesh(urls, who, transport, scope, storage = storage)

    private suspend fun <T> post(verb: String, body: Map<String, Any?>, key: String? = null, read: (Fields) -> T): T =
        mesh().request(Request("POST", "$path/$verb", mapOf("project" to project), body, open = true, key = key), read)

    private suspend fun enter(verb: String, body: Map<String, Any?>, answer: String): SignedIn = detached {
        val credential = fieldsIn(answer) ?: throw ApiException(ErrorCode.INVALID, "the authenticator has returned no JSON object")
        val slot = Slot(storage, "meridian.device")
        val id = device ?: slot.read()?.text("id") ?: randomId().also { slot.write(mapOf("id" to it)) }
        val kept = post(verb, body + mapOf("credential" to credential.all, "device" to id, "device_name" to deviceName), read = ::received)
        write(kept)
        failures = 0
        pauseMs = 0
        signedIn.value ?: SignedIn(this, kept.user, kept.device)
    }

    /** Nobody needs to wait for it: a renewal that fails leaves the access token valid. */
    private fun renewIfDue(kept: Kept) = if (kept.age < 0.5 || abs(System.currentTimeMillis() - failedAt) < pauseMs) null else renew(kept)

    /** Gives the tokens that follow [stale], or null if the device is signed out. All who ask meanwhile share it. */
    private fun renew(stale: Kept): Deferred<Kept?> = renewal?.takeIf { it.isActive } ?: scope.async { refresh(stale) }.also { renewal = it }

    private suspend fun refresh(stale: Kept): Kept? {
        val kept = read()
        if (kept == null || kept.token != stale.token) return kept // Another process was first.
        val next = try {
            post("refresh", mapOf("refresh_token" to kept.refreshToken), kept.key, ::received)
        } catch (e: ApiException) {
            if (e.code != ErrorCode.SIGNED_OUT) {
                failedAt = System.currentTimeMillis()
                pauseMs = (minOf(FIRST_RETRY_MS shl minOf(failures++, 5), MAX_RETRY_MS) * (1 + Random.nextDouble())).toLong()
                throw e
            }
            null
        }
        failures = 0
        pauseMs = 0
        val now = read()
        if (now?.refreshToken != kept.refreshToken) return now // The user has signed out meanwhile, or in again.
        write(next, used = kept)
        return next
    }

    /** It throws, because a storage that is locked for now must not sign the user out. */
    private suspend fun stored(): Kept? {
        val text = orNull { storage.get(name).orEmpty() } ?: throw ApiException(ErrorCode.UNREACHABLE, "the storage cannot be read", "try again in a moment")
        return orNull { fieldsIn(text)?.let(::Kept) }
    }

    private suspend fun read(): Kept? = order.withLock {
        val stored = stored()
        val held = unsaved?.takeIf { it.over == stored?.refreshToken }
        unsaved = held
        (if (held == null) stored else held.kept).also(::show)
    }

    /** The last tokens go on working while the storage is locked. */
    private suspend fun readOf(who: SignedIn): Kept? = try {
        read()
    } catch (e: ApiException) {
        seen ?: throw e
    }?.of(who)

    /** [used] are the tokens that were exchanged for [kept]. */
    private suspend fun write(kept: Kept?, used: Kept? = null) = order.withLock {
        unsaved = if (orNull { storage.set(name, kept?.let { toJson(it.fields.all) }) } != null) null else {
            val over = runCatching { stored() }.getOrDefault(used)?.refreshToken
            // The stored refresh token can be repeated only until its successor is used. So that is dropped, and the next run is still signed in.
            Unsaved(over, if (used != null && used.refreshToken == over) kept?.with("refresh_token" to over, "key" to used.key) else kept)
        }
        show(kept)
    }

    private fun show(kept: Kept?) {
        seen = kept
        if (signedIn.value?.let { kept?.of(it) } == null) signedIn.value = kept?.let { SignedIn(this, it.user, it.device) }
    }
}

/** What the storage has refused. It holds while the storage has the refresh token [over]. */
private class Unsaved(val over: String?, val kept: Kept?)

/** A node's tokens, with what the device adds. Throws [JsonException] if a field is missing. */
private class Kept(val fields: Fields) {
    val token = fields.required("token")
    val refreshToken = fields.required("refresh_token")
    val user = fields.required("user")
    val device = fields.required("device")

    /** The Idempotency-Key for [refreshToken]. With it a node repeats an answer that was lost; without it the node would take the token for a copy. */
    val key = fields.required("key")
    private val at = fields.long("at") ?: throw JsonException("the field at is missing")
    private val seconds = fields.long("expires_in")?.takeIf { it > 0 } ?: throw JsonException("the field expires_in is missing")

    /** The part of the access token's life that has passed. A clock that was set back does not keep it young. */
    val age get() = abs(System.currentTimeMillis() - at) / 1000.0 / seconds

    fun of(who: SignedIn) = takeIf { user == who.user && device == who.device }

    fun with(vararg changes: Pair<String, Any?>) = Kept(Fields(fields.all + changes))
}

private fun received(f: Fields) = Kept(Fields(f.all + mapOf("key" to randomId(), "at" to System.currentTimeMillis())))

private fun optionsIn(f: Fields) = toJson(f.child("options")?.all ?: throw JsonException("the field options is missing"))
