// The accounts of people who sign in with passkeys, as services/calls/api/openapi.yaml describes them.
package meridian.client

import java.time.Instant

/** An invitation to an account that can be used. */
public data class OpenedInvitation(val user: String, val name: String, val kind: Kind, val expiresAt: Instant?) {
    /** NEW gives an account its first passkey, DEVICE adds one, and RECOVERY replaces all. */
    public enum class Kind { NEW, DEVICE, RECOVERY, UNKNOWN }
}

/** The link by which another device of the user gets a passkey. [qr] has [url] as a QR code: a PNG image in a data URL. */
public data class AccountLink(val url: String, val qr: String, val expiresAt: Instant?) {
    override fun toString(): String = "AccountLink(expiresAt=$expiresAt)"
}

/** The devices and passkeys of a user. [name] is as in the first invitation. */
public data class UserAccount(val user: String, val name: String, val devices: List<Device>, val passkeys: List<Passkey>) {
    /** A device that has signed in with the [passkey] of that ID, which may have been removed. The [current] one is this device. */
    public data class Device(val id: String, val name: String?, val passkey: String, val signedInAt: Instant?, val renewedAt: Instant?, val current: Boolean)

    /** If it is [synced], its provider has it on other devices too. */
    public data class Passkey(val id: String, val name: String?, val synced: Boolean, val createdAt: Instant?, val usedAt: Instant?)
}

/** Somebody who has an account. [photo] changes with the profile photo. At [keysChangedAt] an invitation last replaced all passkeys and devices. */
public data class Member(val user: String, val name: String, val photo: String? = null, val keysChangedAt: Instant? = null)

/** A page of the project's members. [next] is null on the last. */
public data class MemberPage(val users: List<Member>, val next: String?)

internal fun openedIn(f: Fields) =
    OpenedInvitation(f.required("user"), f.required("name"), f.choice<OpenedInvitation.Kind>("kind") ?: OpenedInvitation.Kind.UNKNOWN, f.time("expires_at"))

internal fun accountIn(f: Fields) = UserAccount(
    f.required("user"), f.required("name"),
    f.children("devices").map {
        UserAccount.Device(it.required("id"), it.text("name"), it.required("passkey"), it.time("signed_in_at"), it.time("renewed_at"), it.flag("current"))
    },
    f.children("passkeys").map { UserAccount.Passkey(it.required("id"), it.text("name"), it.flag("synced"), it.time("created_at"), it.time("used_at")) },
)

internal fun memberIn(f: Fields) = Member(f.required("user"), f.required("name"), f.text("photo"), f.time("keys_changed_at"))
