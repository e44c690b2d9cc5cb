// The state of a Phone: what it learns from the inbox and from requests, and which call it shows.
package meridian.client

import kotlin.random.Random
import kotlinx.coroutines.CancellationException
import kotlinx.coroutines.Deferred
import kotlinx.coroutines.Job
import kotlinx.coroutines.async
import kotlinx.coroutines.cancel
import kotlinx.coroutines.channels.BufferOverflow
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.delay
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.flow.MutableSharedFlow
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.launch
import meridian.client.PhoneState.Status

private const val MAX_REMEMBERED = 100

/** How often a guest asks whether the host has come, at most. */
private const val EARLY_MS = 2000L

/** It is confined to the dispatcher of the mesh. [Phone] describes its functions. */
internal class Session(private val mesh: Mesh, private val installation: Installation, override var user: String) : Line.Owner {
    val api = Api(mesh)
    val state = MutableStateFlow(PhoneState())
    val messages = MutableSharedFlow<InboxMessage>(extraBufferCapacity = 256, onBufferOverflow = BufferOverflow.DROP_OLDEST)
    val settings = MutableSharedFlow<User>(extraBufferCapacity = 1, onBufferOverflow = BufferOverflow.DROP_OLDEST)
    private val guest = installation.guest
    private val rings = Rings(mesh.scope) { endRing(it, EndReason.MISSED) }
    private val outbox = Outbox(mesh, { user }) { if (it == null) changed() else learn(it) }

    /** The latest state of the latest calls. */
    private val calls = LinkedHashMap<String, Call>()
    private var status = Status.STOPPED
    private var ended: EndedCall? = null
    private var away = false
    private var started: Deferred<Unit>? = null

    /** Set while the phone runs. */
    private var identity: Identity? = null

    /** Is cancelled and replaced when the phone stops. */
    private var running = mesh.scope.child()
    private var inbox: Inbox? = null
    private var line: Line? = null
    private var catchingUp: Job? = null
    private var nextStart: Job? = null
    private var startFailures = 0

    /** Set while a guest has a part in a meeting. */
    private var visit: Guest? = null

    /** What the slot for the call has. */
    private var kept: Map<*, *>? = null

    private val isFinal get() = status == Status.SIGNED_OUT || status == Status.ERASED

    suspend fun start() {
        try {
            begin()
        } catch (e: ApiException) {
            if (!e.isTemporary) throw e
        }
    }

    /** Is [start], but also throws if the phone could not learn the user's ID for now. */
    private suspend fun begin() {
        if (isFinal) return
        val starting = started?.takeUnless { it.isCancelled } ?: running.async { open() }.also { started = it }
        try {
            starting.await()
        } catch (_: CancellationException) {
            currentCoroutineContext().ensureActive() // Otherwise the phone was stopped meanwhile.
        }
    }

    fun stop() {
        if (!isFinal) shutDown(Status.STOPPED)
    }

    suspend fun signOut() {
        orNull { start() }
        val left = line?.hangUp()
        orNull { unregisterPush("sign out") }
        left?.join()
        shutDown(Status.SIGNED_OUT)
        installation.forget(user)
    }

    fun networkChanged() {
        if (identity == null && status == Status.OFFLINE) running.launch { orNull { begin() } }
        inbox?.reconnect()
        running.launch { outbox.flush() }
    }

    fun setAway(away: Boolean) {
        this.away = away
        inbox?.setAway(away)
    }

    suspend fun devicePath() = "/v1/devices/${escape(ready().id)}"

    suspend fun unregisterPush(where: String?) = mesh.request(Request("DELETE", devicePath(), mapOf("where" to where))) {}

    suspend fun handlePush(push: Push): PushResult {
        try {
            begin()
            if (push.user != user || identity == null) return PushResult.OVER
            confirm(push.callId) // An app that has slept may still show a ring that is over.
        } catch (e: ApiException) {
            return if (push.type == Push.Type.RING && e.code != ErrorCode.UNAUTHORIZED && e.code != ErrorCode.SIGNED_OUT) PushResult.UNKNOWN else PushResult.OVER
        }
        return if (rings[push.callId] == null) PushResult.OVER else PushResult.RINGING
    }

    /** Returns the line for a call that [take] will ask for. */
    suspend fun dial(shown: CurrentCall, id: String? = null): Line {
        val identity = ready()
        if (line != null) throw ApiException(ErrorCode.IN_CALL, "this device is in a call", "hang up first")
        return newLine(identity, shown, id, randomId())
    }

    /** Is [dial] for a call that runs. */
    suspend fun dialInto(id: String, muted: Boolean?): Line = dial(CurrentCall(Phase.JOINING, calls[id], muted = muted ?: true), id)

    /** Takes a call by a request, which returns null if the user has hung up before. */
    suspend fun take(line: Line, request: suspend (Line) -> Grant?) {
        outbox.flush() // Whom the user has hung up on would be busy.
        val grant = try {
            (if (line.closed) null else request(line)) ?: return
        } catch (e: ApiException) {
            val lost = e.code in setOf(ErrorCode.UNREACHABLE, ErrorCode.UNAVAILABLE, ErrorCode.IN_PROGRESS)
            if (!guest && lost && (line.closed || line.phase == Phase.DIALING)) line.retract()
            line.fail(e)
            throw e
        }
        val id = grant.call.id
        if (grant.guest != null) {
            if (line.closed) return outbox.add(HangUp(id, "leave", token = grant.guest.token)).join()
            becomeGuest(grant.guest)
        }
        line.begin(grant, calls[id])
    }

    /** Asks to come into a meeting, until its host has come. */
    suspend fun knock(line: Line, code: String, name: String?): Grant? {
        if (guest) {
            endVisit()
            mesh.tokens.use(null)
        }
        var failures = 0
        while (!line.closed) {
            try {
                return line.ask("/v1/meeting/join", mapOf("link" to code, "name" to name))
            } catch (e: ApiException) {
                failures = if (e.code == ErrorCode.NOT_STARTED) 0 else if (line.phase == Phase.EARLY && e.isTemporary) failures + 1 else throw e
            }
            line.phase = Phase.EARLY
            changed()
            line.pause(EARLY_MS + Random.nextLong(EARLY_MS) + pauseAfter(failures))
        }
        return null
    }

    suspend fun prepare() {
        val ring = rings.all.firstOrNull()?.takeIf { line == null && it.record.state == Call.State.RINGING } ?: return
        val key = identity?.key ?: return
        ring.asked = true
        val request = Request("POST", callPath(ring.record.id, "prepare"), body = mapOf("public_key" to key.publicKey))
        val call = orNull { mesh.request(request, ::callIn) } ?: return
        learn(call)
    }

    suspend fun answer(id: String?, prepared: Boolean) {
        val identity = ready()
        if (id != null && id != line?.id && rings[id] == null) confirm(id) // The user may answer a push before the inbox is open.
        if (id != null && id == line?.id) return
        val ring = (if (id != null) rings[id] else rings.all.firstOrNull().takeIf { line == null })
            ?: throw ApiException(ErrorCode.NOT_RINGING, "no such call rings", "it has ended, or was answered on another device")
        line?.hangUp()
        val line = newLine(identity, CurrentCall(Phase.JOINING, ring.record, prepare = ring.prepare), ring.record.id, ring.leg, ring.early)
        try {
            line.accept(mapOf("prepared" to prepared))
        } catch (e: ApiException) {
            if (!e.isTemporary) rings.dismiss(ring.record, user)
            line.fail(e)
            throw e
        }
    }

    suspend fun hangUp(id: String?) {
        val line = line
        val wanted = id ?: if (line != null) line.id else rings.all.firstOrNull()?.record?.id
        val ring = rings[wanted]
        if (line != null && wanted == line.id) {
            if (ring != null) rings.dismiss(ring.record, user)
            line.hangUp()?.join()
        } else if (wanted != null) {
            val told = outbox.add(HangUp(wanted, "decline", ring?.run { mapOf("device" to identity?.id, "leg" to leg, "round" to round) }.orEmpty()))
            if (ring != null) endRing(ring.record, EndReason.LEFT)
            told.join()
        }
    }

    suspend fun connectionLost() {
        line?.drop()?.join()
    }

    fun setMuted(muted: Boolean) {
        line?.mute(muted)
    }

    suspend fun reconnect(): Connection {
        val line = held()
        if (line.connection == null) throw ApiException(ErrorCode.NOT_IN_CALL, "the call has no connection yet", "wait until its phase is OUTGOING or ACTIVE")
        try {
            line.accept()
        } catch (e: ApiException) {
            if (!e.isTemporary) line.fail(e)
            throw e
        }
        val given = line.connection?.takeUnless { line.closed } ?: throw ApiException(ErrorCode.ENDED, "the call has ended")
        val edges = listOf(given.edges.find { it.url == given.url } ?: Edge(given.url)) + given.edges
        val ready = mesh.transport.firstReady(edges.map { it.own })
        val best = given.copy(url = edges.find { it.own == ready }?.url ?: given.url)
        line.connection = best
        changed()
        return best
    }

    fun held(): Line = line?.takeIf { it.held } ?: throw ApiException(ErrorCode.NOT_IN_CALL, "this device is in no call", "start, answer or join one first")

    override fun tell(id: String?, verb: String, body: Map<String, Any?>) = outbox.add(HangUp(id, verb, body, visit?.token))

    override fun changed() {
        val joinable = joinable()
        if (visit != null && line == null && joinable.isEmpty()) endVisit()
        keepCall()
        val ringing = rings.all.filter { it.record.id != line?.id }
        val ring = ringing.firstOrNull().takeIf { line == null }
        val incoming = ring?.run { CurrentCall(Phase.INCOMING, record, prepare = prepare, encryption = identity?.expected(record, user, early) ?: Encryption()) }
        state.value = PhoneState(status, user.ifEmpty { null }, incoming ?: line?.view, ringing.filter { it !== ring }.map { it.record }, ended, joinable)
    }

    override fun ended(line: Line, end: EndedCall) {
        if (this.line !== line) return
        this.line = null
        ended = end
        // The inbox may not have said yet that the ring was answered.
        if (line.held && end.record?.invitationOf(user)?.state != Invitation.State.RINGING) rings[end.record?.id]?.let { rings.dismiss(it.record, user) }
        // A line that the mesh has ended by a refusal has only a record from before.
        val stale = end.reason == EndReason.ENDED && end.record?.invitationOf(user)?.isIn == true
        if (stale) calls.remove(line.id) else if (line.held) end.record?.let(::remember)
        changed()
    }

    private fun joinable() = calls.values.filter { call ->
        val own = call.invitationOf(user)
        call.state == Call.State.ACTIVE && call.id != line?.id && own != null && (own.isIn || own.dropped) && !outbox.ends(call, own)
    }.sortedByDescending { it.id }

    private suspend fun ready(): Identity {
        if (identity == null) begin()
        return identity ?: throw ApiException(ErrorCode.SIGNED_OUT, "the phone has stopped", if (isFinal) "make a new Phone" else "start it again")
    }

    private suspend fun open() {
        nextStart?.cancel()
        val located = running.launch { mesh.locate() }
        if (!guest && user.isEmpty()) identify()
        val loaded = installation.load(user)
        val call = installation.callOf(user).read()
        val unsent = installation.outboxOf(user).read()
        currentCoroutineContext().ensureActive()
        identity = loaded
        outbox.open(installation.outboxOf(user), unsent)
        kept = call?.all
        val asGuest = call?.let(::guestIn).also { visit = it }
        val resumed = call?.text("id")?.takeIf { !guest || asGuest != null }?.let {
            newLine(loaded, CurrentCall(Phase.JOINING, muted = call.all["muted"] != false), it, call.text("leg"))
        }
        resumed?.held = true
        if (guest && resumed != null) mesh.tokens.use(asGuest?.token)
        located.join()
        running.launch { outbox.flush() }
        if (!guest) openInbox() else if (resumed?.closed == false) asGuest?.let(::becomeGuest)
    }

    /** Asks the mesh for the user's ID. If it cannot tell now, the phone is offline and starts again later. */
    private suspend fun identify() {
        try {
            user = api.me().id
            startFailures = 0
        } catch (e: ApiException) {
            status = if (e.isTemporary) Status.OFFLINE else if (status == Status.OFFLINE && e.code == ErrorCode.UNAUTHORIZED) Status.SIGNED_OUT else Status.STOPPED
            if (e.isTemporary) nextStart = running.after(pauseAfter(startFailures++)) { running.launch { orNull { begin() } } }
            changed()
            throw e
        }
    }

    private fun openInbox() {
        closeInbox()
        status = Status.OFFLINE
        inbox = identity?.let { Inbox(mesh, it.id, running, away, ::receive, ::inboxChanged) }
        changed()
    }

    private fun closeInbox() {
        inbox?.stop()
        inbox = null
        catchingUp?.cancel()
    }

    private fun becomeGuest(guest: Guest) {
        visit = guest
        user = guest.user
        mesh.tokens.use(guest.token)
        openInbox()
    }

    /** Ends a guest's part in a meeting. The phone can join the next. */
    private fun endVisit() {
        closeInbox()
        visit = null
        status = Status.STOPPED
        calls.clear()
    }

    /** A guest's token ends with its call. */
    private fun guestTokenEnded() {
        calls.clear()
        line?.close(EndReason.ENDED)
        changed()
    }

    private fun shutDown(next: Status) {
        val last = line
        closeInbox()
        running.cancel()
        running = mesh.scope.child()
        mesh.probe.stop()
        outbox.stop()
        rings.clear()
        calls.clear()
        visit = null
        status = next
        line = null
        started = null
        identity = null
        last?.close(EndReason.LEFT)
        changed()
    }

    private fun inboxChanged(state: Inbox.State) {
        if (guest && state == Inbox.State.SIGNED_OUT) return guestTokenEnded()
        if (state == Inbox.State.SIGNED_OUT || state == Inbox.State.ERASED) {
            mesh.scope.launch { installation.forget(user) }
            return shutDown(if (state == Inbox.State.ERASED) Status.ERASED else Status.SIGNED_OUT)
        }
        status = if (state == Inbox.State.OPEN) Status.ONLINE else Status.OFFLINE
        changed()
        if (state == Inbox.State.OPEN) {
            running.launch { outbox.flush() }
            running.launch { mesh.refresh() }
        }
        // After a refusal, the answer to catchUp tells whether the token is the cause.
        if (state == Inbox.State.OPEN || (state == Inbox.State.REFUSED && catchingUp?.isActive != true)) {
            catchingUp?.cancel()
            catchingUp = running.launch { catchUp() }
        }
    }

    /** Learns what has happened while the inbox was closed. The inbox does not repeat what this device has acknowledged before a restart. */
    private suspend fun catchUp() {
        var failures = 0
        while (true) {
            val before = rings.all.map { it.record.id } + joinable().map { it.id } + listOfNotNull(line?.takeIf { it.held }?.id)
            try {
                val live = api.history(live = true).calls
                for (call in live.asReversed()) learn(call)
                return coroutineScope { for (id in before - live.map { it.id }.toSet()) launch { confirm(id, listed = false) } }
            } catch (e: ApiException) {
                if (e.code == ErrorCode.UNAUTHORIZED) {
                    // A call goes on without the user's token.
                    if (guest) guestTokenEnded() else if (line?.connection == null) shutDown(Status.SIGNED_OUT)
                    return
                }
            }
            if (status != Status.ONLINE) return
            delay(pauseAfter(2 + failures++))
        }
    }

    /** Asks for the state of one call. One that the mesh does not know is over. A ring that was not [listed] as live is over even if the database is away. */
    private suspend fun confirm(id: String, listed: Boolean = true) {
        try {
            learn(api.call(id))
        } catch (e: ApiException) {
            val unknown = e.code == ErrorCode.NO_CALL || e.code == ErrorCode.INVALID
            if (!unknown && (listed || e.code != ErrorCode.DATABASE_AWAY)) throw e
            calls.remove(id)
            rings[id]?.let { endRing(it.record, EndReason.MISSED) }
            if (unknown) line?.takeIf { it.held && it.id == id }?.close(EndReason.ENDED)
            changed()
        }
    }

    private fun receive(fields: Fields) {
        settingsIn(fields)?.let(settings::tryEmit)
        val message = messageIn(fields) ?: return
        if (message is InboxMessage.OfCall) {
            learn(message.call, fields.long("rings_for_ms"))
            val ring = rings[message.call.id]
            val url = fields.child("prepare")?.text("server_url")
            val token = fields.child("prepare")?.text("participant_token")
            if (ring != null && url != null && token != null) {
                running.launch {
                    ring.prepare = mesh.connection(url, token)
                    changed()
                }
            }
        }
        messages.tryEmit(message)
    }

    /** Takes a state of any call of the user. */
    private fun learn(next: Call, ringsForMs: Long? = null) {
        if (identity == null) return
        val call = remember(next)
        val own = call.invitationOf(user)
        if (own?.state == Invitation.State.RINGING && !outbox.ends(call, own)) rings.add(call, own, ringsForMs)
        else if (rings[call.id] != null) endRing(call, endReason(call, user, taken = false))
        val taken = line?.takeIf { it.id == call.id }
        if (taken != null) taken.update(call) else takeEarlyKey(call)
        changed()
    }

    /** Returns the latest state of the call. */
    private fun remember(next: Call) = newer(calls.remove(next.id), next).also {
        calls[it.id] = it
        if (calls.size > MAX_REMEMBERED) calls.remove(calls.keys.first())
    }

    private fun takeEarlyKey(call: Call) {
        val ring = rings[call.id]?.takeIf { it.asked } ?: return
        running.launch {
            val early = identity?.openEarly(call)
            if (early != null && early.epoch > (ring.early?.epoch ?: 0)) {
                ring.early = early
                changed()
            }
        }
    }

    private fun endRing(call: Call, reason: EndReason) {
        if (line == null && rings.all.firstOrNull()?.record?.id == call.id) ended = EndedCall(reason, call)
        rings.dismiss(call, user)
        changed()
    }

    private fun newLine(identity: Identity, shown: CurrentCall, id: String?, leg: String?, early: EarlyKey? = null) =
        Line(mesh, identity, this, shown, id, leg, early).also {
            line = it
            changed()
        }

    /** Stores what the next start needs to return to the call. */
    private fun keepCall() {
        val call = line?.takeIf { it.id != null && (!guest || visit != null) }?.run {
            mapOf("id" to id, "leg" to leg, "muted" to muted, "guest" to visit?.user, "guest_token" to visit?.token)
        }
        if (identity == null || call == kept) return
        kept = call
        val slot = installation.callOf(user)
        mesh.scope.launch { slot.write(call) }
    }
}
