// Joins the room once the call has a connection, and publishes once it has a key or is plain (unencrypted).
// The SDK marks all tracks of a room as encrypted or none, so a change of `plain` needs a new Room.
package org.example.phone

import android.Manifest
import io.livekit.android.AudioOptions
import io.livekit.android.LiveKit
import io.livekit.android.LiveKitOverrides
import io.livekit.android.RoomOptions
import io.livekit.android.audio.NoAudioHandler
import io.livekit.android.e2ee.E2EEOptions
import io.livekit.android.events.DisconnectReason
import io.livekit.android.events.RoomEvent
import io.livekit.android.room.Room
import io.livekit.android.room.track.Track
import io.livekit.android.util.flow
import kotlin.time.Duration.Companion.seconds
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.async
import kotlinx.coroutines.cancelChildren
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.delay
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.collectLatest
import kotlinx.coroutines.flow.combine
import kotlinx.coroutines.flow.conflate
import kotlinx.coroutines.flow.distinctUntilChanged
import kotlinx.coroutines.flow.dropWhile
import kotlinx.coroutines.flow.filter
import kotlinx.coroutines.flow.filterIsInstance
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.map
import kotlinx.coroutines.flow.mapNotNull
import kotlinx.coroutines.launch
import meridian.client.CurrentCall

private const val REJOINS = 3
private val DISMISSED =
    setOf(DisconnectReason.PARTICIPANT_REMOVED, DisconnectReason.ROOM_DELETED, DisconnectReason.DUPLICATE_IDENTITY)

private val App.plainOnceConnected
    get() = calls.filter { it.connection != null }.map { it.encryption.plain }.distinctUntilChanged()

suspend fun App.carryMedia() = plainOnceConnected.collectLatest { plain ->
    for (attempt in 0..REJOINS) {
        delay(attempt.seconds)
        val reason = runCatching {
            if (attempt > 0) phone.reconnect()
            stayInRoom(plain)
        }.getOrDefault(DisconnectReason.JOIN_FAILURE)
        currentCoroutineContext().ensureActive()
        if (reason in DISMISSED) {
            delay(3.seconds) // The inbox usually ends the call first, with the exact reason.
            return@collectLatest phone.hangUp()
        }
    }
    phone.connectionLost()
}

/** Returns why the SDK has disconnected. */
private suspend fun App.stayInRoom(plain: Boolean): DisconnectReason = coroutineScope {
    // Telecom routes the audio, so the SDK must not.
    val room = LiveKit.create(
        app,
        RoomOptions(adaptiveStream = true),
        LiveKitOverrides(audioOptions = AudioOptions(audioHandler = NoAudioHandler()))
    )
    try {
        if (!plain) {
            val keys = CallKeys()
            room.e2eeOptions = E2EEOptions(keyProvider = keys)
            launch(start = CoroutineStart.UNDISPATCHED) {
                calls.map { it.encryption }.distinctUntilChanged().collect { keys.update(room, it) }
            }
        }
        val end = async(start = CoroutineStart.UNDISPATCHED) {
            room.events.events.filterIsInstance<RoomEvent.Disconnected>().first()
        }
        val connection = calls.mapNotNull { it.connection }.first()
        room.connect(connection.url, connection.token)
        currentRoom.value = room

        fun CurrentCall.maySend() = if (plain) encryption.plain else encryption.sendWith != null
        val microphone = calls.map { it.maySend() && !it.muted }
        val camera = combine(calls, cameraOn, serviceRuns) { call, on, runs ->
            call.maySend() && call.record?.video == true && on && runs
        }
        follow(room, Track.Source.MICROPHONE, microphone, turnOff = { phone.setMuted(true) }) { on ->
            (!on || granted(Manifest.permission.RECORD_AUDIO)) && room.localParticipant.setMicrophoneEnabled(on)
        }
        follow(room, Track.Source.CAMERA, camera, turnOff = { cameraOn.value = false }) { on ->
            (!on || granted(Manifest.permission.CAMERA)) && room.localParticipant.setCameraEnabled(on)
        }
        end.await().reason
    } finally {
        coroutineContext.cancelChildren()
        currentRoom.value = null
        room.release() // also disconnects
    }
}

/** Keeps a local track as [wanted]. Calls [turnOff] if the server mutes the track, or if it cannot start. */
private fun CoroutineScope.follow(
    room: Room,
    source: Track.Source,
    wanted: Flow<Boolean>,
    turnOff: () -> Unit,
    enable: suspend (Boolean) -> Boolean
) {
    val me = room.localParticipant
    var on = false
    launch {
        // The SDK reports the app's own mutes too, but `on` is false by then.
        room.events.events.filterIsInstance<RoomEvent.TrackMuted>().collect {
            if (on && it.publication == me.getTrackPublication(source) && it.publication.muted) turnOff()
        }
    }
    // After a reconnection the SDK publishes the tracks again. Give it time, or both would publish the same track.
    val settled = MutableStateFlow(true)
    launch {
        room::state.flow.dropWhile { it == Room.State.CONNECTING || it == Room.State.CONNECTED }.collectLatest {
            settled.value = false
            delay(2.seconds)
            settled.value = it == Room.State.CONNECTED
        }
    }
    launch {
        val publication = me::trackPublications.flow.map { me.getTrackPublication(source) }.distinctUntilChanged()
        combine(wanted.distinctUntilChanged(), settled, publication) { want, _, _ -> want }.conflate().collect { want ->
            if (want && !settled.value) return@collect
            on = want
            val done = runCatching { enable(want) }.getOrDefault(false)
            ensureActive()
            if (want && !done && settled.value) turnOff()
        }
    }
}
