// Users, their links and how they sign in, as services/calls/api/openapi.yaml describes them.
package meridian.client

import java.time.Instant

/** Whether a user can be reached. UNKNOWN is also the status of a user who does not show it. The last two fields are as in [Member]. */
public data class Presence(
    val user: String,
    val status: Status,
    val name: String? = null,
    val lastSeen: Instant? = null,
    val photo: String? = null,
    val keysChangedAt: Instant? = null,
) {
    public enum class Status { ONLINE, AWAY, IN_CALL, DND, OFFLINE, UNKNOWN }
}

/** What a user has chosen. [Api.changeSettings] changes the fields that are not null. */
public data class Settings(
    val name: String? = null,
    /** ONLINE, AWAY or DND. */
    val status: Presence.Status? = null,
    val visibleTo: Visibility? = null,
    val contacts: List<String>? = null,
    val blocked: List<String>? = null,
    /** The other user of a call may learn this one's addresses, for media without the mesh. */
    val direct: Boolean? = null,
    /** The project's list of members leaves the user out. */
    val unlisted: Boolean? = null,
) {
    public enum class Visibility { CONTACTS, EVERYONE, NOBODY, UNKNOWN }
}

/** Adds and removes users of a list, and leaves the others alone. */
public data class ListEdit(val add: List<String> = emptyList(), val remove: List<String> = emptyList()) {
    internal val json get() = mapOf("add" to add, "remove" to remove)
}

/** The user who is signed in. [photo] and [keysChangedAt] are as in [Member]. */
public data class User(
    val id: String,
    val settings: Settings,
    val devices: List<Device>,
    val photo: String? = null,
    val keysChangedAt: Instant? = null,
    /** Grows with every change. Of two copies of the user keep the higher. */
    val version: Long = 0,
)

/** A device of the user, with the [service] that pushes to it. */
public data class Device(val id: String, val service: Service? = null) {
    public enum class Service { APNS, FCM, WEBPUSH, UNIFIEDPUSH, UNKNOWN }
}

/** A user's ID and name. */
public data class Person(val user: String, val name: String)

/** A page of the history. [next] is null on the last. */
public data class CallPage(val calls: List<Call>, val next: String?)

/** A link to a meeting, or into one [call]. Whoever has its [code] may ask to come in. A node's page opens it at `/#join=CODE`. */
public data class Link(
    val id: String,
    val code: String,
    val title: String?,
    val call: String?,
    val createdAt: Instant?,
    val expiresAt: Instant?,
    /** The users who host its meetings besides its owner. */
    val hosts: List<String> = emptyList(),
    val admission: Admission = Admission.HOSTS,
) {
    /** Who comes in without waiting. USERS are all who are signed in. */
    public enum class Admission { HOSTS, USERS, ANYBODY, UNKNOWN }

    override fun toString(): String = "Link(id=$id, title=$title, call=$call, expiresAt=$expiresAt)"
}

/** What a link leads to. If it is [open], a guest is seen and heard without a host's decision. */
public data class Meeting(val title: String?, val hostName: String, val running: Boolean, val open: Boolean = false)

/** The [receipt] of an erasure. [recordings] still have the user. Erase again while there are [webhookEventsWaiting] or [nodesNotReached]. */
public data class Erasure(
    val receipt: String,
    val erasedAt: Instant?,
    val recordings: List<String>,
    val webhookEventsWaiting: Long,
    val nodesNotReached: List<String>,
)

/** How users sign in. [webPushKey] is the public VAPID key, which UnifiedPush takes too. [passkeysUrl] is the page at which passkeys work, if any do. */
public data class AppInfo(val webPushKey: String, val provider: Provider?, val demoUsers: List<Person>, val passkeysUrl: String? = null) {
    /** The mesh's OpenID Connect provider. If it wants a secret, [tokenPath] on any node takes the place of its token endpoint. */
    public data class Provider(val issuer: String, val clientId: String, val tokenPath: String?)
}

internal fun presenceIn(f: Fields) = Presence(
    f.required("user"), f.choice<Presence.Status>("status") ?: Presence.Status.UNKNOWN, f.text("name"), f.time("last_seen"), f.text("photo"), f.time("keys_changed_at"),
)

internal fun userIn(f: Fields) = User(
    f.required("id"),
    Settings(
        f.text("name"), f.choice<Presence.Status>("status"), f.choice<Settings.Visibility>("visible_to"), f.texts("contacts"), f.texts("blocked"),
        f.all["direct"] as? Boolean, f.all["unlisted"] as? Boolean,
    ),
    f.children("devices").map { Device(it.required("id"), it.choice<Device.Service>("service")) },
    f.text("photo"), f.time("keys_changed_at"), f.long("version") ?: 0,
)

/** Returns the user in a message of the inbox, or null if it has none that is complete. */
internal fun settingsIn(message: Fields): User? = try {
    message.child("settings")?.let(::userIn)
} catch (_: JsonException) {
    null
}

internal fun linkIn(f: Fields) = Link(
    f.required("id"), f.required("code"), f.text("title"), f.text("call"), f.time("created_at"), f.time("expires_at"), f.texts("hosts"),
    f.choice<Link.Admission>("admission") ?: Link.Admission.HOSTS,
)

internal fun erasureIn(f: Fields) =
    Erasure(f.required("receipt"), f.time("erased_at"), f.texts("recordings"), f.long("webhook_events_waiting") ?: 0, f.texts("nodes_not_reached"))

internal fun appIn(f: Fields) = AppInfo(
    f.required("web_push_key"),
    f.child("oidc")?.let { AppInfo.Provider(it.required("issuer"), it.required("client_id"), it.text("token_path")) },
    f.children("demo_users").map { Person(it.required("id"), it.required("name")) },
    f.child("passkeys")?.text("url"),
)
