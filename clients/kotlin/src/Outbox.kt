// The hang-ups that no node has confirmed yet. They outlast a lost network and a restart, and each names what it ends, so a late one ends nothing else.
package meridian.client

import kotlinx.coroutines.Job
import kotlinx.coroutines.joinAll
import kotlinx.coroutines.launch

private const val MAX_PENDING = 100

/** [id] is null if the answer that would have named the call was lost. [token] is that of a guest, whose phone may be in another meeting by now. */
internal class HangUp(val id: String?, val verb: String, val body: Map<String, Any?> = emptyMap(), val token: String? = null)

/** It is confined to the dispatcher of the mesh. [done] is called when a hang-up is no longer pending, with its call if the mesh has sent that. */
internal class Outbox(private val mesh: Mesh, private val user: () -> String, private val done: (Call?) -> Unit) {
    private var pending = emptyList<HangUp>()

    /** The leaves whose token was refused. The mesh shows the user in those calls until it misses the device. */
    private var refused = emptyList<HangUp>()

    /** Set while the phone runs. */
    private var slot: Slot? = null
    private var timer: Job? = null
    private var failures = 0

    /** Adds what was pending when the phone last stopped. */
    fun open(slot: Slot, stored: Fields?) {
        this.slot = slot
        val former = stored?.children("pending").orEmpty().mapNotNull { f ->
            f.text("verb")?.let { HangUp(f.text("id"), it, f.child("body")?.all.orEmpty().mapKeys { (name) -> name.toString() }, f.text("token")) }
        }
        if (former.isNotEmpty() || pending.isNotEmpty()) keep(former + pending)
    }

    fun stop() {
        timer?.cancel()
        if (slot != null) pending = emptyList()
        slot = null
    }

    /** Returns the job of the first try. */
    fun add(hangUp: HangUp): Job {
        keep(pending + hangUp)
        return send(hangUp)
    }

    /** Tries all now. */
    suspend fun flush() = pending.map(::send).joinAll()

    /** Reports whether the user has ended their present part in a call, although the mesh does not show it yet. */
    fun ends(call: Call, own: Invitation) = (pending + refused).any {
        when {
            own.state == Invitation.State.RINGING -> it.id == call.id && it.verb == "decline" && (it.body["round"] ?: own.round) == own.round
            it.body["dropped"] == true -> false
            own.leg != null -> own.leg == it.body["leg"]
            else -> it.id == call.id && it.verb == "leave"
        }
    }

    private fun send(hangUp: HangUp) = mesh.scope.launch {
        val call = try {
            (hangUp.id ?: find(hangUp.body["leg"]))?.let { mesh.request(Request("POST", callPath(it, hangUp.verb), body = hangUp.body, token = hangUp.token), ::callIn) }
        } catch (e: ApiException) {
            if (e.isTemporary && e.code != ErrorCode.DATABASE_AWAY) return@launch retry() // Nodes ask the database only for a call that is over.
            if (hangUp.verb == "leave" && e.code == ErrorCode.UNAUTHORIZED) refused = (refused + hangUp).takeLast(MAX_PENDING)
            null
        }
        failures = 0
        keep(pending - hangUp)
        done(call)
    }

    private suspend fun find(leg: Any?) = Api(mesh).history(live = true).calls.find { leg != null && it.invitationOf(user())?.leg == leg }?.id

    private fun retry() {
        timer?.cancel()
        if (slot != null) timer = mesh.scope.after(pauseAfter(2 + failures++)) { pending.forEach(::send) }
    }

    private fun keep(next: List<HangUp>) {
        pending = next.takeLast(MAX_PENDING)
        val slot = slot ?: return
        val list = pending.map { mapOf("id" to it.id, "verb" to it.verb, "body" to it.body, "token" to it.token) }
        mesh.scope.launch { slot.write(if (list.isEmpty()) null else mapOf("pending" to list)) }
    }
}
