// The encryption of one call on this device, by the rules of docs/apps/encryption.md. It believes no claim of a node: it follows from the roster and
// from the keys that open.
package meridian.client

import java.time.temporal.ChronoUnit
import kotlinx.coroutines.CoroutineDispatcher
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job
import kotlinx.coroutines.isActive
import kotlinx.coroutines.launch
import kotlinx.coroutines.sync.Mutex
import kotlinx.coroutines.sync.withLock
import kotlinx.coroutines.withContext
import meridian.client.Encryption.Reason
import meridian.client.Encryption.Status

private const val SWITCH_MS = 500L

/** The SDK takes long to stretch a key, which would hold up the first picture of an answered call. */
private const val FIRST_PICTURE_MS = 200L
private const val TURN_MS = 1000L
private const val MAX_TURN = 4
private const val OVERDUE_MS = 8000L
private const val WARNING_MS = 3000L
private const val MAX_RETRY_MS = 30_000L

/** A slow device may still send with the key before the previous one. */
private const val KEPT_KEYS = 3
private const val MAX_ASKERS = 8

/** A key that the caller has given to a device that rings. The roster is the caller alone. */
internal class EarlyKey(val key: FrameKey, val epoch: Long, val roster: Roster)

/** This device in all its calls. [key] is null if it cannot encrypt, and is used on [worker], because a keystore blocks. */
internal class Identity(val id: String, val key: DeviceKey?, val known: KnownDevices, val required: Boolean, val worker: CoroutineDispatcher) {
    /** Returns the encryption of a call before this device is in it. */
    fun expected(call: Call?, user: String, early: EarlyKey?): Encryption {
        val shown = call?.let { whyOff(it, user) }?.copy(plain = !required) ?: Encryption()
        return shown.copy(keys = listOfNotNull(early?.key), sendWith = early?.key?.index)
    }

    /** Returns the early key that a call has for this device while it rings, if one opens. */
    suspend fun openEarly(call: Call): EarlyKey? {
        val device = key ?: return null
        val sealed = call.askers.find { it.publicKey == device.publicKey }?.sealed ?: return null
        val roster = Roster(call)
        val from = roster.members.singleOrNull()?.publicKey ?: return null
        val epoch = call.key?.epoch ?: 0L
        val secret = orNull { withContext(worker) { device.open(sealed, from, roster.info(call.id, epoch), epoch) } } ?: return null
        return EarlyKey(secret.key, epoch, roster)
    }

    /** Returns why a call is not encrypted, if it is not. */
    fun whyOff(call: Call, user: String): Encryption? {
        val users = call.invitations.filter { it.isIn && it.publicKey == null }.map { it.user }
        val reason = when {
            key == null -> Reason.THIS_DEVICE
            user in users -> Reason.MESH
            users.isNotEmpty() -> return Encryption(Status.OFF, Reason.DEVICE, users)
            else -> when (call.outsiders.firstOrNull() ?: return null) {
                Call.Outsider.RECORDING -> Reason.RECORDING
                Call.Outsider.AGENT -> Reason.AGENT
                Call.Outsider.PARTICIPANT, Call.Outsider.UNKNOWN -> Reason.PARTICIPANT
            }
        }
        return Encryption(Status.OFF, reason)
    }
}

/** It is confined to the dispatcher of [scope], and ends with it. [publish] sends a new key to the mesh, and passes the resulting call to [update]. */
internal class CallEncryption(
    private var call: Call,
    private val user: String,
    private val identity: Identity,
    private val scope: CoroutineScope,
    private val publish: suspend (Map<String, Any?>) -> Unit,
    private val changed: () -> Unit,
    early: EarlyKey? = null,
) {
    /**
     * A key with the devices that have it. The holders of a previous key that came with a newer one are unknown. Devices that have only rung may have
     * an [early] one too.
     */
    private class Held(val key: FrameKey, val roster: Roster? = null, val early: Boolean = false)

    /** A key with the text in which it came, and the rings that went on then. */
    private class Taken(val key: FrameKey, val roster: Roster, val epoch: Long, val sealed: String, val rings: Set<Pair<String, Long>>, val early: Boolean) {
        val held = Held(key, roster, early)
    }

    private enum class Timer { MAKE, OVERDUE, WARNING, KEEP }

    var state = Encryption()
        private set
    private var roster = Roster(call)
    private var code: String? = null
    private var newDevices = emptyList<String>()
    private var newest: Taken? = null
    private var sending: Held? = null
    private var keys = emptyList<FrameKey>()

    /** Rosters with somebody who may have got an earlier key by answering. A node can withhold the newer key that it came with. */
    private val lent = HashSet<Pair<FrameKey, Roster>>()

    /** The askers that may have an early key, and the last key that this device has made, with those it was for. */
    private var askers = emptyList<Call.Asker>()
    private var offered: Pair<FrameKey, List<Call.Asker>>? = null

    /** The askers for whom the key is to be sealed. There are none unless this device is alone in a call that rings. */
    private val asking: List<Call.Asker> get() = if (call.state == Call.State.RINGING && roster.members.size == 1) askers else emptyList()

    /** A key for the present roster has not opened, or none has come in time. */
    private var trouble: Reason? = null
    private var plain = false

    /** This device has had a key together with another. */
    private var shared = false
    private var attempts = 0
    private var making = false

    /** Keys are opened one at a time, in the order in which they came. */
    private val steps = Mutex()
    private val timers = HashMap<Any, Job>()

    init {
        if (early != null && early.roster.within(roster)) send(Held(early.key, early = true))
    }

    /** Takes the next state of a call that this device is in. The status follows at once, and the keys a moment later. */
    fun update(next: Call) {
        val members = Roster(next)
        if (members.text != roster.text) {
            roster = members
            code = null
            trouble = null
            attempts = 0
            cancel(Timer.MAKE)
            // A node must not put off the alarm by changing the roster again and again.
            if (!isKeyed()) cancel(Timer.OVERDUE)
        }
        call = next
        val roster = roster
        if (isKeyed()) step { take(next, roster) }
        show()
    }

    private fun step(action: suspend () -> Unit) = scope.launch {
        steps.withLock {
            action()
            review()
        }
    }

    /** Reports whether all devices of the roster have keys, and this one its own. */
    private fun isKeyed() = identity.key != null && roster.of(user)?.publicKey == identity.key.publicKey && roster.members.all { it.publicKey != null }

    /** Reports whether only devices of the present roster can have a key. */
    private fun isSafe(held: Held?): Boolean =
        held != null && !held.early && held.roster?.within(roster) == true && lent.all { it.first != held.key || it.second.within(roster) }

    /** Opens the key of a call, if it is new. */
    private suspend fun take(call: Call, roster: Roster) {
        val asked = call.askers.take(MAX_ASKERS).map { it.copy(sealed = null) }
        val plausible = if (asked.isEmpty()) asked else identity.known.plausible(asked)
        if (plausible != askers) {
            askers = plausible
            attempts = 0
            cancel(Timer.MAKE)
        }
        val key = call.key
        if (key?.sealed != null && key.epoch > (newest?.epoch ?: 0)) {
            val from = roster.of(key.by)?.publicKey.orEmpty()
            val secret = orNull { withContext(identity.worker) { identity.key?.open(key.sealed, from, roster.info(call.id, key.epoch), key.epoch) } }
            if (secret != null) adopt(Taken(secret.key, roster, key.epoch, key.sealed, ringsOf(call), secret.early), secret.previous)
            else if (roster === this.roster) trouble = Reason.REPLACED
            show()
        }
        if (roster !== this.roster || code != null) return
        code = roster.code
        scope.launch {
            val users = identity.known.meet(roster.members.filter { it.user != user })
            newDevices = (newDevices + users).distinct()
            show()
        }
    }

    private fun adopt(next: Taken, previous: FrameKey?) {
        // The caller may have replaced the early key just before the answer.
        val lacks = sending == null || (newest == null && sending?.early == true && sending?.key?.passphrase != previous?.passphrase)
        if (previous != null && lacks && previous.index != next.key.index) send(Held(previous))
        val answered = sending?.early == true && sending === (newest?.held ?: sending) && next.roster.members.size == 2
        newest = next
        shared = shared || next.roster.members.size > 1
        if (trouble == Reason.NO_KEY && next.roster === roster) trouble = null
        // Nobody receives yet when a key is early, so it is used at once, and no older one after it.
        if (next.early) for (key in keys) cancel(key)
        if (sending == null || next.early || sending?.key?.index == next.key.index) return send(next.held)
        if (answered) after(Timer.KEEP, FIRST_PICTURE_MS) { if (newest === next) keep(next.key) } else keep(next.key)
        // A newer key may have taken the place of the one in use.
        after(next.key, SWITCH_MS) { if (sending?.key != newest?.key) send(next.held) }
    }

    private fun send(held: Held) {
        sending = held
        if (held.key !in keys) keep(held.key)
    }

    private fun keep(key: FrameKey) {
        val others = keys.filter { it.index != key.index }
        keys = others.filterIndexed { n, other -> other == sending?.key || n > others.size - KEPT_KEYS } + key
    }

    /** Waits for its turn to make a key, if the call needs one. */
    private fun review() {
        val served = asking.isNotEmpty() && offered?.first == newest?.key && offered?.second == asking
        val key = newest?.takeIf { it.roster.text == roster.text && (served || isSafe(it.held)) }
        val turn = roster.members.sortedBy { it.decidedAt?.truncatedTo(ChronoUnit.MILLIS) }.indexOfFirst { it.user == user }
        val current = key != null && (served || asking.isEmpty()) && call.key?.sealed == key.sealed && (turn > 0 || key.rings.containsAll(ringsOf(call)))
        if (key != null || !isKeyed()) cancel(Timer.OVERDUE)
        else if (trouble == null) after(Timer.OVERDUE, OVERDUE_MS) { trouble = trouble ?: Reason.NO_KEY }
        if (current) attempts = 0
        if (current || !isKeyed() || trouble == Reason.REPLACED) {
            cancel(Timer.MAKE)
        } else if (!making) {
            val retry = if (attempts == 0) 0 else minOf(TURN_MS shl minOf(attempts - 1, 8), MAX_RETRY_MS)
            after(Timer.MAKE, minOf(turn, MAX_TURN) * TURN_MS + retry, ::make)
        }
        show()
    }

    private fun make() {
        val (call, roster, last) = Triple(call, roster, newest)
        val ringing = asking
        val device = identity.key ?: return
        val epoch = maxOf(call.key?.epoch ?: 0, last?.epoch ?: 0) + 1
        making = true
        attempts++
        scope.launch {
            // It fails if another device was first, the roster has changed, or no node answers. review decides what follows.
            orNull {
                val (key, body) = withContext(identity.worker) {
                    val made = randomKey(epoch)
                    fun entry(whose: String, publicKey: String, secret: Secret) =
                        mapOf("user" to whose, "public_key" to publicKey, "sealed" to device.seal(secret, publicKey, roster.info(call.id, epoch)))
                    val sealed = roster.members.map { member ->
                        val previous = last?.takeIf { (member.user to member.round) in it.rings && it.roster.of(member.user) == null }?.key
                        entry(member.user, member.publicKey.orEmpty(), Secret(made, previous, early = ringing.isNotEmpty()))
                    }
                    val offers = ringing.map { entry(it.user, it.publicKey, Secret(made)) }
                    made to mapOf<String, Any?>("epoch" to epoch, "sealed" to sealed, "askers" to offers.takeIf { it.isNotEmpty() })
                }
                offered = key to ringing
                publish(body)
            }
            step { making = false }
        }
    }

    private fun show() {
        if (!scope.isActive) return
        val last = newest
        if (last != null && roster.members.any { (it.user to it.round) in last.rings && last.roster.of(it.user) == null }) lent.add(last.key to roster)
        val own = call.invitationOf(user)?.publicKey
        val trouble = if (own != null && identity.key != null && own != identity.key.publicKey) Reason.REPLACED else trouble
        val off = if (trouble == null) identity.whyOff(call, user) else null
        // Somebody who has left, or has only rung, must not read on while no new key comes.
        sending?.let { if (trouble != null && (it.roster != null || it.early) && !isSafe(it)) send(Held(randomKey(it.key.index + RING_SIZE / 2L))) }
        val safe = isSafe(sending)
        if (off == null) {
            cancel(Timer.WARNING)
            plain = plain && !safe && trouble == null
        } else if (!identity.required && !plain) {
            if (shared) after(Timer.WARNING, WARNING_MS) { plain = true } else plain = true
        }
        val shown = off ?: Encryption(if (trouble != null) Status.BROKEN else if (safe) Status.ON else Status.PENDING, trouble, code = code)
        val next = shown.copy(newDevices = newDevices, keys = keys, sendWith = sending?.key?.index, plain = plain)
        if (next == state) return
        state = next
        changed()
    }

    /** Starts a timer, unless it runs. */
    private fun after(name: Any, ms: Long, action: () -> Unit) {
        if (name in timers) return
        timers[name] = scope.after(ms) {
            timers.remove(name)
            action()
            show()
        }
    }

    private fun cancel(name: Any) {
        timers.remove(name)?.cancel()
    }

    private fun ringsOf(call: Call) = call.invitations.filter { it.state == Invitation.State.RINGING }.map { it.user to it.round }.toSet()
}
