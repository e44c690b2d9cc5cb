// The call that this device has taken, from the request that takes it to its end.
package meridian.client

import kotlinx.coroutines.Job
import kotlinx.coroutines.cancel
import kotlinx.coroutines.delay
import kotlinx.coroutines.isActive
import kotlinx.coroutines.job
import kotlinx.coroutines.launch
import kotlinx.coroutines.withTimeoutOrNull

/**
 * It is confined to the dispatcher of the mesh. [id] is null until the mesh has named the call, and [shown] is what the line shows until then. [leg] is
 * null if the stored call has none.
 */
internal class Line(
    private val mesh: Mesh,
    private val identity: Identity,
    private val owner: Owner,
    private val shown: CurrentCall,
    var id: String?,
    val leg: String?,
    private val early: EarlyKey?,
) {
    interface Owner {
        /** A guest has an ID only after joining. */
        val user: String
        fun changed()

        /** Sends a hang-up until a node confirms it, and returns the job of the first try. */
        fun tell(id: String?, verb: String, body: Map<String, Any?>): Job

        /** Is called once. */
        fun ended(line: Line, end: EndedCall)
    }

    var phase = shown.phase
    var connection: Connection? = null

    /** The mesh has given the call, or a place in its waiting room, to this device. */
    var held = false
    var muted = shown.muted
        private set
    private var record = shown.record

    /** How the mesh named this device when it gave it the call. */
    private var tag: String? = null
    private var encryption: CallEncryption? = null
    private var beginning = false
    private var connecting: Job? = null
    private val scope = mesh.scope.child()

    val closed get() = !scope.isActive

    val view
        get() = CurrentCall(
            phase = if (connection == null) phase else if (record?.state == Call.State.RINGING) Phase.OUTGOING else Phase.ACTIVE,
            record = record, to = if (record == null) shown.to else emptyList(), prepare = shown.prepare, connection = connection,
            encryption = encryption?.state ?: identity.expected(record, owner.user, early), muted = muted,
        )

    /** Sends a request that takes a call, with what it must say of this device. Throws [ApiException]. */
    suspend fun ask(path: String, body: Map<String, Any?>, once: Boolean = true): Grant {
        val introduction = mapOf("device" to identity.id, "leg" to leg, "public_key" to identity.key?.publicKey)
        return mesh.request(Request("POST", path, mapOf("region" to mesh.region), body + introduction, once), ::Grant)
    }

    /** Takes the answer to such a request. [latest] is the same call from the inbox, which may have been faster. */
    suspend fun begin(grant: Grant, latest: Call? = null) {
        id = grant.call.id
        if (closed && !held) tell("leave").join() // The user hung up before the mesh gave the call to this device.
        if (closed) return
        held = true
        tag = tag ?: grant.call.invitationOf(owner.user)?.deviceTag
        beginning = true
        try {
            update(latest?.let { newer(grant.call, it) } ?: grant.call)
            if (grant.url != null && grant.token != null && !closed) connection = mesh.connection(grant.url, grant.token)
        } finally {
            beginning = false
        }
        record?.let(::update)
    }

    /** Accepts the call. The device that has it may ask again, and gets a new token. Throws [ApiException]. */
    suspend fun accept(options: Map<String, Any?> = mapOf("keep_other_calls" to true)) {
        val grant = ask(callPath(id.orEmpty(), "accept"), options, once = false)
        if (grant.token == null && grant.call.invitationOf(owner.user)?.let { it.isIn && !isReplaced(it) } == true) {
            throw ApiException(ErrorCode.UNAVAILABLE, "the node has named no edge for the call", "try again")
        }
        begin(grant)
    }

    /** Takes a state of the call, and ends the line if the call is over for this device. */
    fun update(next: Call) {
        if (closed) return
        val call = newer(record, next).also { record = it }
        val own = call.invitationOf(owner.user)
        muted = muted || (held && own?.keptMuted == true)
        when {
            !held -> {} // The answer to the request decides.
            own == null || (own.state != Invitation.State.WAITING && !own.isIn) -> close(endReason(call, owner.user, taken = true))
            isReplaced(own) -> close(EndReason.ANSWERED_ELSEWHERE, moved = true)
            own.state == Invitation.State.WAITING -> phase = Phase.WAITING
            else -> {
                if (connection == null && !beginning) connect()
                encrypt(call)
            }
        }
        if (!closed) owner.changed()
    }

    fun mute(on: Boolean) {
        muted = on || record?.invitationOf(owner.user)?.keptMuted == true
        owner.changed()
    }

    /** Sends a request about the call, and takes its result. Throws [ApiException]. */
    suspend fun act(verb: String, body: Map<String, Any?>?) =
        update(mesh.request(Request(if (verb == "key") "PUT" else "POST", callPath(id.orEmpty(), verb), body = body, once = verb == "invite"), ::callIn))

    /** Waits, but not beyond the end of the line. */
    suspend fun pause(ms: Long) {
        withTimeoutOrNull(ms) { scope.coroutineContext.job.join() }
    }

    /** Leaves, cancels or declines, and returns the job that tells the mesh. A device that does not hold the call must not end it for one that does. */
    fun hangUp(reason: EndReason = EndReason.LEFT): Job? = (if (closed || id == null) null else tell(if (held) "leave" else "decline")).also { close(reason) }

    /** Leaves so that the user can come back. */
    fun drop(): Job? = if (!held || leg == null || closed) hangUp(EndReason.FAILED) else tell("leave", dropped = true).also { close(EndReason.FAILED) }

    /** Takes back a request whose answer was lost, in case it has reached the mesh. */
    fun retract() {
        tell("leave")
    }

    fun fail(error: ApiException) {
        val reason = when (error.code) {
            ErrorCode.ANSWERED_ELSEWHERE -> EndReason.ANSWERED_ELSEWHERE
            ErrorCode.REMOVED -> EndReason.REMOVED
            ErrorCode.ENDED, ErrorCode.NO_CALL -> EndReason.ENDED
            ErrorCode.NOT_RINGING -> if (held) EndReason.ENDED else EndReason.MISSED
            else -> EndReason.FAILED
        }
        close(reason, error, moved = held && error.code == ErrorCode.ANSWERED_ELSEWHERE)
    }

    /** Ends the line on this device only. */
    fun close(reason: EndReason, error: ApiException? = null, moved: Boolean = false) {
        if (closed) return
        scope.cancel()
        owner.ended(this, EndedCall(reason, record, error, moved))
    }

    /** A leg is optional in the API, so the device that has taken the call may have none. */
    private fun isReplaced(own: Invitation) = if (own.leg != null) own.leg != leg else tag != null && own.deviceTag != tag

    private fun encrypt(call: Call) {
        val current = encryption ?: CallEncryption(call, owner.user, identity, scope, { act("key", it) }, owner::changed, early)
        encryption = current
        current.update(call)
        if (identity.required && current.state.status == Encryption.Status.OFF) hangUp(EndReason.UNENCRYPTED)
    }

    /** Gets the connection for a device that was admitted, or has restarted. */
    private fun connect() {
        if (connecting?.isActive == true) return
        phase = Phase.JOINING
        connecting = scope.launch {
            var failures = 0
            while (connection == null) {
                try {
                    accept()
                } catch (e: ApiException) {
                    if (!e.isTemporary) return@launch fail(e)
                }
                if (connection == null) delay(pauseAfter(failures++))
            }
        }
    }

    private fun tell(verb: String, dropped: Boolean? = null): Job {
        val round = record?.invitationOf(owner.user)?.round.takeIf { verb == "decline" }
        return owner.tell(id, verb, mapOf("device" to identity.id, "leg" to leg, "round" to round, "dropped" to dropped))
    }
}
