// Calls and the messages of the inbox, as services/calls/api/openapi.yaml describes them.
package meridian.client

import java.time.Instant

/**
 * A call as the mesh has it. It has no tokens, so it may be logged. Its times are those of the mesh's clock. In each enum of this library, UNKNOWN
 * stands for a value of a newer mesh.
 */
public data class Call(
    val id: String,
    val state: State,
    val room: String = "",
    /** The caller, or empty if the caller was erased or this user is not admitted yet. */
    val from: String = "",
    val video: Boolean = false,
    /** Two users may send media to each other without the mesh. */
    val direct: Boolean = false,
    val region: String = "",
    val metadata: String? = null,
    /** A backend has set [metadata], and not a user. */
    val metadataByBackend: Boolean = false,
    /** One for each user. */
    val invitations: List<Invitation> = emptyList(),
    val startedAt: Instant? = null,
    val answeredAt: Instant? = null,
    val endedAt: Instant? = null,
    val outcome: Outcome? = null,
    /** Why the call has failed. */
    val cause: Cause? = null,
    /** Grows with every change. */
    val version: Long = 0,
    /** It has or had a link, so it goes on while anybody is in it. */
    val meeting: Boolean = false,
    /** Of a meeting. */
    val title: String? = null,
    /** The ID of the link with which the call was started. */
    val link: String? = null,
    /** Nobody else comes in. */
    val locked: Boolean = false,
    val key: SealedKey? = null,
    /** What is in the call's room without an invitation. The call is not encrypted while there is any. */
    val outsiders: List<Outsider> = emptyList(),
    /** Set by [Api.call] once the call has ended. */
    val quality: List<Quality> = emptyList(),
    /** The ringing devices that have asked for an early key, until somebody answers. The caller sees all, and another user only their own. */
    val askers: List<Asker> = emptyList(),
) {
    public enum class State { RINGING, ACTIVE, ENDED, UNKNOWN }
    public enum class Outcome { COMPLETED, FAILED, MISSED, DECLINED, BUSY, CANCELLED, MERGED, UNKNOWN }
    public enum class Cause { NOT_CONNECTED, CONNECTION_LOST, NODES_LOST, SUSPENDED, LIMIT_REACHED, JOIN_REFUSED, NODE_FAILED, UNKNOWN }
    public enum class Outsider { RECORDING, AGENT, PARTICIPANT, UNKNOWN }

    /** The latest key of a call, which the device of the user [by] has sealed for this one. */
    public data class SealedKey(val epoch: Long, val by: String? = null, val sealed: String? = null)

    /** A device that has asked for an early key, with the key that the caller has [sealed] for it. */
    public data class Asker(val user: String, val publicKey: String, val sealed: String? = null)

    /** Returns a user's part in the call. */
    public fun invitationOf(user: String): Invitation? = invitations.find { it.user == user }
}

/** One user's part in a call. */
public data class Invitation(
    /** Empty if the user was erased. */
    val user: String,
    val state: State,
    val name: String? = null,
    val invitedBy: String? = null,
    /** How often the user was invited. */
    val round: Long = 0,
    val rangAt: Instant? = null,
    val ringsUntil: Instant? = null,
    val decidedAt: Instant? = null,
    val leftAt: Instant? = null,
    /** Stands for the device that accepted. */
    val deviceTag: String? = null,
    /** Of the user's participant in the room. */
    val identity: String? = null,
    val publicKey: String? = null,
    val host: Boolean = false,
    /** Came by a link without signing in, and chose the name. */
    val guest: Boolean = false,
    /** A host has put them out, or has not let them in. */
    val removed: Boolean = false,
    /** A host has removed this very user, who cannot ask again. */
    val barred: Boolean = false,
    /** The ID of the link by which they have asked to come in. */
    val link: String? = null,
    val askedAt: Instant? = null,
    /** A host does not let them unmute. */
    val keptMuted: Boolean = false,
    val handRaisedAt: Instant? = null,
    /** Stands for the part of that device in the call. It changes when the call moves. */
    val leg: String? = null,
    /** The user has left without hanging up, and can come back. */
    val dropped: Boolean = false,
    /** Has made the link with which the call was started. */
    val owner: Boolean = false,
) {
    public enum class State { RINGING, WAITING, ACCEPTED, DECLINED, MISSED, BUSY, CANCELLED, UNKNOWN }

    /** The user has accepted, and not left. */
    val isIn: Boolean get() = state == State.ACCEPTED && leftAt == null
}

/** What a device has measured in a call. [loss] is the share of the audio packets, and [delayMs] the round trip. */
public data class Measured(
    val network: Network? = null,
    val loss: Double? = null,
    val jitterMs: Double? = null,
    val delayMs: Double? = null,
    val freezes: Long? = null,
) {
    public enum class Network { WIFI, CELLULAR, ETHERNET, UNKNOWN }
}

/** How good a call was for a user, with a [mos] from 1 to 5. The device has [reported] the figures, or else its node has measured them. */
public data class Quality(val user: String, val region: String, val reported: Boolean, val mos: Double, val measured: Measured)

/** A message of the inbox. */
public sealed interface InboxMessage {
    /** Something has happened in a [call]. [user] is who has answered, and [elsewhere] says that it was another device of this user. */
    public data class OfCall(val type: Type, val call: Call, val user: String? = null, val elsewhere: Boolean = false) : InboxMessage

    /** A contact has a new [presence]. */
    public data class OfPresence(val presence: Presence) : InboxMessage

    public enum class Type { RING, ANSWERED, UPDATED, ENDED, MISSED, UNKNOWN }
}

/** Returns the newer of two states of one call. */
internal fun newer(old: Call?, next: Call): Call =
    if (old == null || next.state == Call.State.ENDED || (old.state != Call.State.ENDED && next.version >= old.version)) next else old

/** The answer to a request that takes a call. */
internal class Grant(f: Fields) {
    val call = callIn(f)
    val url = f.text("server_url")
    val token = f.text("participant_token")
    val guest = guestIn(f)
}

internal class Guest(val user: String, val token: String)

internal fun guestIn(f: Fields): Guest? = f.text("guest")?.let { user -> f.text("guest_token")?.let { Guest(user, it) } }

/** Throws [JsonException]. */
internal fun callIn(f: Fields) = Call(
    id = f.required("id"), state = f.choice<Call.State>("state") ?: Call.State.UNKNOWN, room = f.text("room").orEmpty(), from = f.text("from").orEmpty(),
    video = f.flag("video"), direct = f.flag("direct"), region = f.text("region").orEmpty(), metadata = f.text("metadata"),
    metadataByBackend = f.text("metadata_by") == "backend", invitations = f.children("invitations").map(::invitationIn),
    startedAt = f.time("started_at"), answeredAt = f.time("answered_at"), endedAt = f.time("ended_at"), outcome = f.choice<Call.Outcome>("outcome"),
    cause = f.choice<Call.Cause>("cause"), version = f.long("version") ?: 0, title = f.text("title"), link = f.text("link"), locked = f.flag("locked"),
    meeting = f.flag("meeting"), key = f.child("key")?.let { Call.SealedKey(it.long("epoch") ?: 0, it.text("by"), it.text("sealed")) },
    outsiders = f.texts("outsiders").mapNotNull { choiceOf<Call.Outsider>(it) }, quality = f.children("quality").map(::qualityIn),
    askers = f.children("askers").map { Call.Asker(it.required("user"), it.required("public_key"), it.text("sealed")) },
)

private fun invitationIn(f: Fields) = Invitation(
    user = f.required("user"), state = f.choice<Invitation.State>("state") ?: Invitation.State.UNKNOWN, name = f.text("name"), invitedBy = f.text("invited_by"),
    round = f.long("round") ?: 0, rangAt = f.time("rang_at"), ringsUntil = f.time("rings_until"), decidedAt = f.time("decided_at"), leftAt = f.time("left_at"),
    deviceTag = f.text("device_tag"), identity = f.text("identity"), publicKey = f.text("public_key")?.ifEmpty { null }, host = f.flag("host"),
    guest = f.flag("guest"), removed = f.flag("removed"), keptMuted = f.flag("kept_muted"), handRaisedAt = f.time("hand_raised_at"),
    barred = f.flag("barred"), link = f.text("link"), askedAt = f.time("asked_at"), leg = f.text("leg"), dropped = f.flag("dropped"), owner = f.flag("owner"),
)

private fun qualityIn(f: Fields) = Quality(
    f.text("user").orEmpty(), f.text("region").orEmpty(), f.flag("reported"), f.double("mos") ?: 0.0,
    Measured(f.choice<Measured.Network>("network"), f.double("loss"), f.double("jitter_ms"), f.double("delay_ms"), f.long("freezes")),
)

/** Returns null for a message that is neither of a call nor of a presence, or lacks a field. */
internal fun messageIn(f: Fields): InboxMessage? = try {
    val type = f.choice<InboxMessage.Type>("type") ?: InboxMessage.Type.UNKNOWN
    f.child("call")?.let { InboxMessage.OfCall(type, callIn(it), f.text("user"), f.flag("elsewhere")) }
        ?: f.child("presence")?.let { InboxMessage.OfPresence(presenceIn(it)) }
} catch (_: JsonException) {
    null
}
