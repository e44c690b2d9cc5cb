// The entry point of the library. The state behind it is in Session.kt.
package meridian.client

import kotlinx.coroutines.CancellationException
import kotlinx.coroutines.CoroutineDispatcher
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.async
import kotlinx.coroutines.flow.SharedFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asSharedFlow
import kotlinx.coroutines.flow.asStateFlow
import kotlinx.coroutines.launch

/**
 * One device of one user, or of a guest: its inbox, its rings and its call, as one [state].
 *
 * Every function may be called from any thread, and none blocks. One that asks the mesh throws [ApiException], unless it says otherwise. Cancelling
 * [call] or [join] hangs up. Cancelling any other function ends only the wait for it, and the mesh may still do what was asked.
 *
 * @param urls the mesh's name, or the URLs of some nodes. The phone learns the others from the first that answers. A wrong one is an IllegalArgumentException.
 * @param storage keeps the device's ID and key, the keys and nodes that it has seen, the current call, and hang-ups that wait.
 * @param token without it the phone is a guest's, and can only join meetings. A [SignedIn] takes the place of `user` and `device` too.
 * @param user the user's ID. Without it the phone asks the mesh, and is offline while that or its database is away.
 * @param device the same for the life of the installation. Default: a random one, which is kept in the storage.
 * @param region edges of this region come first. Default: the nearest.
 * @param keys keeps a user's key pair. Default: the storage, which always keeps that of a guest.
 * @param dispatcher runs the phone's work, the token source, the storage and the keys.
 */
public class Phone(
    urls: List<String>,
    storage: Storage,
    token: TokenSource? = null,
    user: String? = null,
    device: String? = null,
    region: String? = null,
    encryption: EncryptionPolicy = EncryptionPolicy.AUTO,
    keys: DeviceKeys? = null,
    transport: Transport = DefaultTransport(),
    dispatcher: CoroutineDispatcher = Dispatchers.IO,
) {
    private val scope = confinedScope(dispatcher)
    private val mesh = Mesh(urls, token, transport, scope, region, storage)
    private val signedIn = (token as? SignedIn)?.also { require((user ?: device) == null) { "a SignedIn has the user and the device: leave both out" } }
    private val session =
        Session(mesh, Installation(storage, guest = token == null, signedIn?.device ?: device, encryption, keys, dispatcher), signedIn?.user ?: user.orEmpty())

    /** The routes for history, settings, people and links. */
    public val api: Api = session.api

    /** All that the app shows. */
    public val state: StateFlow<PhoneState> = session.state.asStateFlow()

    /** The messages of the inbox, as for presence and missed calls. A collector that falls 256 behind loses the oldest. */
    public val messages: SharedFlow<InboxMessage> = session.messages.asSharedFlow()

    /** The user after each change while the phone is online, on any device. [Api.me] has the state before. */
    public val settings: SharedFlow<User> = session.settings.asSharedFlow()

    /**
     * Finds the nearest edge, opens the inbox and keeps it open, and returns to the call that the device was in. It does not wait for the inbox,
     * and keeps trying without a network. The functions for calls and pushes start the phone themselves. It throws only if `user` is missing, and the
     * mesh refuses the token.
     */
    public suspend fun start(): Unit = detached { session.start() }

    /** Closes the inbox. It does not hang up: the next [start] returns to the call, if that comes before the mesh misses the device. */
    public suspend fun stop(): Unit = detached { session.stop() }

    /** Hangs up, removes the device's push address, stops for good, and deletes the device's key. It does not throw. */
    public suspend fun signOut(): Unit = detached { session.signOut() }

    /** Tell the phone when the system reports another network. */
    public fun networkChanged() {
        scope.launch { session.networkChanged() }
    }

    /** Tell the phone when the app goes to the background, and when it returns. */
    public fun setAway(away: Boolean) {
        scope.launch { session.setAway(away) }
    }

    /** Sets where the mesh pushes to. [where] names the screen, for the record of consents. */
    public suspend fun registerPush(address: PushAddress, where: String? = null): Unit = scope.confined {
        mesh.request(Request("PUT", session.devicePath(), body = bodyOf(address) + ("where" to where))) {}
    }

    /** Removes the push address. */
    public suspend fun unregisterPush(where: String? = null): Unit = scope.confined { session.unregisterPush(where) }

    /**
     * Asks the mesh whether the call of a push rings for the user now: a push may be late, and the device's clock wrong. A call that rings is in
     * [state] when this returns. It does not throw.
     */
    public suspend fun handlePush(push: Push): PushResult = detached { session.handlePush(push) }

    /** Rings one or more users. It returns when the call is outgoing or has ended. */
    public suspend fun call(to: List<String>, video: Boolean = false, metadata: String? = null): Unit =
        take({ session.dial(CurrentCall(Phase.DIALING, to = to.toList())) }) {
            it.ask("/v1/calls", mapOf("to" to to, "video" to video, "metadata" to metadata))
        }

    /**
     * Asks to come into the meeting behind the [code] of a link. A guest gives a [name]. It returns when the user waits or is in, which may be long if the
     * host has not come. If the user is in the meeting on another device, it moves here.
     */
    public suspend fun join(code: String, name: String? = null, muted: Boolean = false): Unit =
        take({ session.dial(CurrentCall(Phase.JOINING, muted = muted)) }) { session.knock(it, code, name) }

    /** Brings one of [PhoneState.joinable] to this device. By default the microphone begins muted. */
    public suspend fun joinCall(id: String, muted: Boolean? = null): Unit = take({ session.dialInto(id.lowercase(), muted) }) {
        it.ask(callPath(id.lowercase(), "accept"), mapOf("move" to true, "keep_other_calls" to true))
    }

    /**
     * Asks the caller of the incoming call for a key, which then appears in the call's encryption. It is for an app that connects while it rings, whose
     * SDK can then decrypt from the moment of the answer. It does not throw.
     */
    public suspend fun prepare(): Unit = detached { session.prepare() }

    /**
     * Answers the call that is incoming, or the waiting one with an [id], for which the device leaves its current call. [prepared] says that the device
     * has connected with `prepare` of the ring. If no node answers, the call goes on ringing.
     */
    public suspend fun answer(id: String? = null, prepared: Boolean = false): Unit = detached { session.answer(id?.lowercase(), prepared) }

    /**
     * Ends the current call in any phase: it declines, cancels or leaves. With the [id] of a call that rings, it declines that one. Without a network,
     * the mesh is told when that is back. It does not throw.
     */
    public suspend fun hangUp(id: String? = null): Unit = detached { session.hangUp(id?.lowercase()) }

    /** Tell the phone when the SDK has given up on the room. The call ends here as failed, and is joinable if the others go on. It does not throw. */
    public suspend fun connectionLost(): Unit = detached { session.connectionLost() }

    /** Sets [CurrentCall.muted]: for the user's button, for that of the system, and when the SDK reports that a host has muted the user. */
    public fun setMuted(muted: Boolean) {
        scope.launch { session.setMuted(muted) }
    }

    /** Returns a new connection to the current call, at the best edge that answers, for an SDK that has lost its edge. */
    public suspend fun reconnect(): Connection = detached { session.reconnect() }

    /** Rings more users, or some again. */
    public suspend fun invite(to: List<String>): Unit = act("invite", "to" to to)

    /** Raises the user's hand. */
    public suspend fun raiseHand(): Unit = act("raise")

    /** Lowers the user's own hand, or as a host those of others. */
    public suspend fun lowerHand(users: List<String>? = null): Unit = act("lower", "users" to users)

    /** As a host, lets in some of those who wait, or all. */
    public suspend fun admit(users: List<String>? = null): Unit = act("admit", "users" to users)

    /** As a host, puts people out of the call, or turns them away from its waiting room. */
    public suspend fun remove(users: List<String>): Unit = act("remove", "users" to users)

    /** As a host, mutes some people, or all but the hosts. With [keep] they cannot unmute until [allowUnmute]. */
    public suspend fun mute(users: List<String>? = null, keep: Boolean = false): Unit = act("mute", "users" to users, "keep" to keep)

    /** As a host, lets some people unmute again, or all. */
    public suspend fun allowUnmute(users: List<String>? = null): Unit = act("allow", "users" to users)

    /** As a host, makes other users hosts too. */
    public suspend fun promote(users: List<String>): Unit = act("promote", "users" to users)

    /** As a host, lets nobody else in, or lets people ask again. */
    public suspend fun lock(locked: Boolean = true): Unit = act(if (locked) "lock" else "unlock")

    /** As a host, ends the call for everybody. */
    public suspend fun endForAll(): Unit = act("end")

    private suspend fun act(verb: String, vararg body: Pair<String, Any?>) = scope.confined { session.held().act(verb, body.toMap().ifEmpty { null }) }

    /** The request outlives a caller who is cancelled, because only its answer names the call that must be left. */
    private suspend fun take(dial: suspend () -> Line, request: suspend (Line) -> Grant?) {
        var line: Line? = null
        try {
            scope.confined {
                val taken = dial().also { line = it }
                detached { session.take(taken, request) }
            }
        } catch (e: CancellationException) {
            scope.launch { line?.hangUp() }
            throw e
        }
    }

    private suspend fun <T> detached(block: suspend () -> T): T = scope.async { block() }.await()
}
