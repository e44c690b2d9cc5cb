// The calls that ring for the user. Nothing here reads the device's clock: the mesh says what rings, and for how long.
package meridian.client

import java.time.Duration
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job

/** The mesh says when a ring is over. A device that has lost the mesh stops so much later. */
private const val LATE_MS = 2000L
private const val MAX_DISMISSED = 100

internal class Ring(var record: Call, val round: Long) {
    /** Every try to answer has the same one, because the mesh may have taken an earlier try. */
    val leg = randomId()
    var prepare: Connection? = null
    var timer: Job? = null

    /** This device has asked for an early key. */
    var asked = false
    var early: EarlyKey? = null
}

/** [expired] gets a call whose ring has run out, and dismisses it. */
internal class Rings(private val scope: CoroutineScope, private val expired: (Call) -> Unit) {
    private val rings = LinkedHashMap<String, Ring>()

    /** The rings that are over here, although the mesh may not know yet. */
    private var dismissed = emptyList<Pair<String, Long?>>()

    /** Oldest first. */
    val all get() = rings.values.toList()

    operator fun get(id: String?) = rings[id]

    /** Rings for a call, or updates its ring. */
    fun add(record: Call, own: Invitation, forMs: Long?) {
        val known = rings[record.id]
        if (known != null && known.round == own.round) {
            known.record = record
        } else if ((record.id to own.round) !in dismissed) {
            val whole = if (own.rangAt == null || own.ringsUntil == null) 0 else Duration.between(own.rangAt, own.ringsUntil).seconds * 1000
            remove(record.id)
            rings[record.id] = Ring(record, own.round).also { ring -> ring.timer = scope.after((forMs ?: whole) + LATE_MS) { expired(ring.record) } }
        }
    }

    /** Ends the ring of a call for a user, so that only a new invitation rings again. */
    fun dismiss(call: Call, user: String) {
        dismissed = (dismissed + (call.id to call.invitationOf(user)?.round)).takeLast(MAX_DISMISSED)
        remove(call.id)
    }

    fun clear() = rings.keys.toList().forEach(::remove)

    private fun remove(id: String) {
        rings.remove(id)?.timer?.cancel()
    }
}
