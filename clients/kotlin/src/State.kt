// What a Phone shows.
package meridian.client

/** All that an app shows of a [Phone]. */
public data class PhoneState(
    val status: Status = Status.STOPPED,
    val user: String? = null,
    /** The call that this device is in, or else the one that has rung longest. */
    val call: CurrentCall? = null,
    /** The other calls that ring. */
    val waiting: List<Call> = emptyList(),
    /** How the last call that was current has ended. */
    val ended: EndedCall? = null,
    /** The running calls that [Phone.joinCall] brings to this device: the user is in them on another one, or has dropped out. */
    val joinable: List<Call> = emptyList(),
) {
    /**
     * ONLINE while the inbox is open, and OFFLINE while the phone tries to open it. SIGNED_OUT and ERASED are final. A guest's phone is STOPPED outside
     * its meeting.
     */
    public enum class Status { STOPPED, OFFLINE, ONLINE, SIGNED_OUT, ERASED }
}

/**
 * ```
 * DIALING → OUTGOING → ACTIVE          a call that this device starts
 * INCOMING → JOINING → ACTIVE          a call that it answers, takes with joinCall, or returns to after a restart
 * JOINING → EARLY → WAITING → ACTIVE   a meeting: EARLY until its host has come, and WAITING until a host admits the user
 * ```
 */
public enum class Phase { DIALING, OUTGOING, INCOMING, JOINING, EARLY, WAITING, ACTIVE }

/** The call that a device shows. */
public data class CurrentCall(
    val phase: Phase,
    /** The call as the mesh has it, once the mesh has answered. */
    val record: Call? = null,
    /** In the phase DIALING: who is called. */
    val to: List<String> = emptyList(),
    /** Of a ring: lets the device connect before the user answers. Then answer with `prepared`. */
    val prepare: Connection? = null,
    /** Set in the phases OUTGOING and ACTIVE. */
    val connection: Connection? = null,
    val encryption: Encryption = Encryption(),
    /** The microphone is to be off. Only [Phone.setMuted] turns it on again, so the app can apply this after every change and every reconnection. */
    val muted: Boolean = false,
)

/** The end of a call. No two are equal, so that a collector sees each. [moved] says that this device had the call, and another of the user has taken it. */
public class EndedCall(public val reason: EndReason, public val record: Call? = null, public val error: ApiException? = null, public val moved: Boolean = false) {
    override fun toString(): String = "EndedCall(reason=$reason, call=${record?.id}, error=${error?.code})"
}

/** Why a call is over for this device. */
public enum class EndReason {
    /** The user hung up or declined. */
    LEFT,

    /** The others hung up. */
    ENDED,

    /** Those who were called have declined. */
    DECLINED,

    /** Those who were called are busy. */
    BUSY,

    /** Those who were called have not answered. */
    UNANSWERED,

    /** The user has not answered a ring. */
    MISSED,

    /** The user has answered on another device, or has moved the call there. */
    ANSWERED_ELSEWHERE,

    /** A host has put the user out. */
    REMOVED,

    /** A host has not let the user in. */
    DENIED,

    /** The phone requires encryption, which the call lacks. */
    UNENCRYPTED,

    /** It has an error, unless the mesh has lost the call or the user has dropped out. */
    FAILED,
}

/** Returns why a call is over for a user. [taken] says that this device was in it, or waited to come in. */
internal fun endReason(call: Call, user: String, taken: Boolean): EndReason {
    val own = call.invitationOf(user)
    val accepted = own?.state == Invitation.State.ACCEPTED
    return when {
        own?.removed == true -> if (accepted) EndReason.REMOVED else EndReason.DENIED
        !taken -> if (accepted) EndReason.ANSWERED_ELSEWHERE else if (own?.state == Invitation.State.DECLINED) EndReason.LEFT else EndReason.MISSED
        own?.dropped == true -> EndReason.FAILED
        call.outcome == Call.Outcome.DECLINED -> EndReason.DECLINED
        call.outcome == Call.Outcome.BUSY -> EndReason.BUSY
        call.outcome == Call.Outcome.FAILED -> EndReason.FAILED
        call.outcome == Call.Outcome.MISSED -> EndReason.UNANSWERED
        else -> EndReason.ENDED
    }
}
