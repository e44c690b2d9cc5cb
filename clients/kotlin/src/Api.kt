// The routes of the calls API that keep no state on the device.
package meridian.client

import kotlin.time.Duration
import kotlinx.coroutines.Dispatchers

private const val MAX_PHOTO_BYTES = 16 shl 20

internal fun callPath(id: String, verb: String? = null) = "/v1/calls/${escape(id)}" + verb?.let { "/$it" }.orEmpty()

/** History, settings, people and links. Every function may be called from any thread, can be cancelled, and throws [ApiException]. */
public class Api internal constructor(private val mesh: Mesh) {
    /** The routes without a [Phone], as for signing in. Throws IllegalArgumentException for a wrong URL. */
    public constructor(urls: List<String>, token: TokenSource? = null, transport: Transport = DefaultTransport()) :
        this(Mesh(urls, token, transport, confinedScope(Dispatchers.IO)))

    /** Returns how users sign in, and the key for UnifiedPush. Without a [project] they are those of the default one. */
    public suspend fun app(project: String? = null): AppInfo = mesh.request(Request("GET", "/v1/app", query = mapOf("project" to project), open = true), ::appIn)

    /** Returns the token of one of the mesh's demo users. */
    public suspend fun demoToken(user: String): String =
        mesh.request(Request("POST", "/v1/app/demo", body = mapOf("user" to user), open = true)) { it.required("token") }

    /** Returns the user's settings and devices. */
    public suspend fun me(): User = mesh.request(Request("GET", "/v1/users/me"), ::userIn)

    /** A list is replaced: [editLists] changes entries. [where] names the screen, for the record of consents. */
    public suspend fun changeSettings(settings: Settings, where: String? = null): User {
        val body = with(settings) {
            mapOf("name" to name, "status" to status, "visible_to" to visibleTo, "contacts" to contacts, "blocked" to blocked, "direct" to direct)
        }
        return mesh.request(Request("PUT", "/v1/users/me", body = body + ("unlisted" to settings.unlisted) + ("where" to where)), ::userIn)
    }

    /** Adds and removes contacts and blocked users in one step. What another device has changed meanwhile stays. */
    public suspend fun editLists(contacts: ListEdit? = null, blocked: ListEdit? = null): User {
        val body = mapOf("contacts" to contacts?.json, "blocked" to blocked?.json)
        return mesh.request(Request("PUT", "/v1/users/me", body = body), ::userIn)
    }

    /** Returns all that is kept of the user, as JSON. */
    public suspend fun exportData(): String = mesh.request(Request("GET", "/v1/users/me/export")) { toJson(it.all) }

    /** Erases the user. */
    public suspend fun erase(): Erasure = mesh.request(Request("DELETE", "/v1/users/me"), ::erasureIn)

    /** Finds people by the beginnings of the words of their names. */
    public suspend fun findPeople(name: String): List<Person> =
        mesh.request(Request("GET", "/v1/users", mapOf("name" to name))) { f -> f.children("users").map { Person(it.required("user"), it.required("name")) } }

    /** Returns the people who have an account in the project and are not unlisted. [after] is `next` of the previous page. */
    public suspend fun members(after: String? = null): MemberPage =
        mesh.request(Request("GET", "/v1/members", mapOf("after" to after))) { MemberPage(it.children("users").map(::memberIn), it.text("next")) }

    /** Returns a user's photo as a JPEG image, or null if there is none. Keep it until the user's field `photo` changes. */
    public suspend fun photo(user: String = "me"): ByteArray? = try {
        mesh.request(Request("GET", "/v1/users/${escape(user)}/photo", image = true)) { it.all["image"] as? ByteArray }
    } catch (e: ApiException) {
        if (e.status == 404) null else throw e
    }

    /** Takes a JPEG, PNG or WebP [image] of at most 16 MiB. */
    public suspend fun setPhoto(image: ByteArray): User {
        // A node refuses it before it is sent in full, which would look like a broken connection.
        if (image.size > MAX_PHOTO_BYTES) throw ApiException(ErrorCode.INVALID, "the photo has more than 16 MiB", "send a smaller one", 413)
        return mesh.request(Request("PUT", "/v1/users/me/photo", upload = image), ::userIn)
    }

    /** Removes the user's photo. */
    public suspend fun removePhoto(): Unit = mesh.request(Request("DELETE", "/v1/users/me/photo")) {}

    /** Returns the devices and passkeys of a user who has signed in with one. */
    public suspend fun account(): UserAccount = mesh.request(Request("GET", "/v1/account"), ::accountIn)

    /** Makes the link by which another device of the user gets a passkey. It withdraws this device's earlier one. */
    public suspend fun addDevice(): AccountLink =
        mesh.request(Request("POST", "/v1/account/links")) { AccountLink(it.required("url"), it.required("qr"), it.time("expires_at")) }

    /** Signs one of the user's devices out at every node. Its passkey stays. */
    public suspend fun signOutDevice(id: String): Unit = mesh.request(Request("DELETE", "/v1/devices/${escape(id)}", mapOf("lost" to true))) {}

    /** Removes a passkey. The last one is refused with [ErrorCode.LAST_PASSKEY]. */
    public suspend fun removePasskey(id: String): Unit = mesh.request(Request("DELETE", "/v1/account/passkeys/${escape(id)}")) {}

    /** Returns the presence of the user's contacts. */
    public suspend fun presence(): List<Presence> = mesh.request(Request("GET", "/v1/presence")) { it.children("users").map(::presenceIn) }

    /** Returns calls, newest first. [before] is `next` of the previous page. With [live], only those that have not ended, which needs no database. */
    public suspend fun history(before: String? = null, limit: Int? = null, live: Boolean = false): CallPage =
        mesh.request(Request("GET", "/v1/calls", mapOf("before" to before, "limit" to limit, "live" to live.takeIf { it }))) {
            CallPage(it.children("calls").map(::callIn), it.text("next"))
        }

    /** Returns one call, with its quality once it has ended. */
    public suspend fun call(id: String): Call = mesh.request(Request("GET", callPath(id)), ::callIn)

    /** Returns a token that lists the recordings of a call, if the user took part. */
    public suspend fun recordingsToken(id: String): String? = mesh.request(Request("GET", callPath(id))) { it.text("recordings_token") }

    /** Reports what the device has measured, in place of the node's figures. */
    public suspend fun reportQuality(id: String, measured: Measured) {
        val body = with(measured) { mapOf("network" to network, "loss" to loss, "jitter_ms" to jitterMs, "delay_ms" to delayMs, "freezes" to freezes) }
        mesh.request(Request("PUT", callPath(id, "quality"), body = body)) {}
    }

    /** Makes a link to a meeting of the user, or into a running [call]. */
    public suspend fun createLink(
        title: String? = null,
        call: String? = null,
        expiresIn: Duration? = null,
        hosts: List<String>? = null,
        admission: Link.Admission? = null,
    ): Link {
        val body = mapOf("title" to title, "call" to call, "expires_in_s" to expiresIn?.inWholeSeconds, "hosts" to hosts, "admission" to admission)
        return mesh.request(Request("POST", "/v1/links", body = body, once = true), ::linkIn)
    }

    /** Returns the user's links that still work, newest first. */
    public suspend fun links(): List<Link> = mesh.request(Request("GET", "/v1/links")) { it.children("links").map(::linkIn) }

    /** Replaces all co-hosts of a link, or changes who comes in without waiting. What is null stays. */
    public suspend fun changeLink(id: String, hosts: List<String>? = null, admission: Link.Admission? = null): Link =
        mesh.request(Request("PUT", "/v1/links/${escape(id)}", body = mapOf("hosts" to hosts, "admission" to admission)), ::linkIn)

    /** Adds and removes co-hosts. What another device has changed meanwhile stays. */
    public suspend fun editHosts(id: String, hosts: ListEdit): Link =
        mesh.request(Request("PUT", "/v1/links/${escape(id)}", body = mapOf("hosts" to hosts.json)), ::linkIn)

    /** Withdraws a link, and turns away those who wait by it. */
    public suspend fun withdrawLink(id: String): Unit = mesh.request(Request("DELETE", "/v1/links/${escape(id)}")) {}

    /** Returns what the code of a link leads to. */
    public suspend fun checkLink(code: String): Meeting = mesh.request(Request("POST", "/v1/meeting/check", body = mapOf("link" to code), open = true)) {
        Meeting(it.text("title"), it.required("host_name"), it.flag("running"), it.flag("open"))
    }
}
