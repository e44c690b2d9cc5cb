// The WebSocket of this device. It connects again at the best node that answers, acknowledges events, and passes each on once.
package meridian.client

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.delay
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.launch
import kotlinx.coroutines.withTimeoutOrNull

private const val PING_EVERY_MS = 20_000L
private const val ANSWER_WITHIN_MS = 5000L
private const val MAX_REMEMBERED = 1000
private const val TOKEN_EXPIRED = 4401
private const val SIGNED_OUT = 4403
private const val ERASED = 4410

/** It is confined to the dispatcher of [scope]. */
internal class Inbox(
    private val mesh: Mesh,
    private val device: String,
    private val scope: CoroutineScope,
    private var away: Boolean,
    private val received: (Fields) -> Unit,
    private val changed: (State) -> Unit,
) {
    /** REFUSED follows a connection that never opened. After the last two, the device must not connect again. */
    enum class State { OPEN, CLOSED, REFUSED, SIGNED_OUT, ERASED }

    private val seen = LinkedHashSet<String>()
    private var failures = 0
    private var session: Session? = null
    private var job = scope.launch { keepOpen() }

    fun stop() = job.cancel()

    /** Tells whether the user has turned away from the device, and makes sure that the node still answers. */
    fun setAway(away: Boolean) {
        this.away = away
        session?.check() ?: reconnect()
    }

    /** Connects anew at once, because a connection does not survive the network that it was made in. */
    fun reconnect() {
        if (!job.isActive) return
        job.cancel()
        session = null
        failures = 0
        changed(State.CLOSED)
        job = scope.launch {
            mesh.failOver()
            mesh.locate()
            keepOpen()
        }
    }

    private suspend fun keepOpen() {
        while (true) {
            val token = try {
                mesh.tokens.get()
            } catch (_: ApiException) {
                pause(State.CLOSED)
                continue
            }
            val base = mesh.base
            val url = "ws${base.drop(4)}/v1/inbox${queryOf(mapOf("device" to device, "region" to mesh.region))}"
            var socket: WebSocket? = null
            val code = try {
                withTimeoutOrNull(ANSWER_WITHIN_MS) { socket = orNull { mesh.transport.openWebSocket(url, bearer(token)) } }
                socket?.let { coroutineScope { Session(it, this).serve() } }
            } finally {
                socket?.close()
            }
            if (code == SIGNED_OUT || code == ERASED) mesh.tokens.signedOut(token)
            if (code == SIGNED_OUT) return changed(State.SIGNED_OUT)
            if (code == ERASED) return changed(State.ERASED)
            pause(if (socket == null) State.REFUSED else State.CLOSED)
            if (code == TOKEN_EXPIRED) orNull { mesh.tokens.renew(token) } else mesh.failOver(base.takeIf { socket == null })
        }
    }

    private suspend fun pause(state: State) {
        changed(state)
        delay(pauseAfter(failures++))
    }

    /** One open connection. */
    private inner class Session(private val socket: WebSocket, private val scope: CoroutineScope) {
        private var reader: Job? = null
        private var timer: Job? = null

        /** Returns the close code, or null if the connection has failed or gone silent. */
        suspend fun serve(): Int? {
            var code: Int? = null
            reader = scope.launch {
                try {
                    while (true) receive(socket.receive().also { ensureActive() })
                } catch (e: Exception) {
                    code = (e as? WebSocketClosedException)?.code
                }
            }
            session = this
            try {
                check()
                changed(State.OPEN)
                reader?.join()
            } finally {
                timer?.cancel()
                if (session === this) session = null
            }
            return code
        }

        fun check() {
            mesh.tokens.signedIn?.signIn?.keepFresh()
            socket.send(toJson(mapOf("type" to "presence", "away" to away)))
            socket.send("""{"type":"ping"}""")
            after(ANSWER_WITHIN_MS) { reader?.cancel() }
        }

        private fun receive(text: String) {
            val message = fieldsIn(text)?.takeIf { it.text("type") != null } ?: return
            failures = 0
            after(PING_EVERY_MS, ::check)
            message.text("id")?.let { id ->
                socket.send(toJson(mapOf("type" to "ack", "id" to id)))
                if (!seen.add(id)) return
                if (seen.size > MAX_REMEMBERED) seen.remove(seen.first())
            }
            received(message)
        }

        private fun after(ms: Long, action: () -> Unit) {
            timer?.cancel()
            timer = scope.after(ms, action)
        }
    }
}
