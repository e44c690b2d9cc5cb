// The call screen: a tile for each video track, the user's own included, and a row of buttons.
package org.example.phone

import android.content.Intent
import android.media.AudioManager
import android.os.Bundle
import android.view.ViewGroup
import android.view.WindowManager
import android.widget.Button
import android.widget.LinearLayout
import androidx.activity.ComponentActivity
import androidx.core.view.isVisible
import androidx.lifecycle.Lifecycle
import androidx.lifecycle.lifecycleScope
import androidx.lifecycle.repeatOnLifecycle
import io.livekit.android.renderer.TextureViewRenderer
import io.livekit.android.room.Room
import io.livekit.android.room.track.LocalVideoTrack
import io.livekit.android.room.track.VideoTrack
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.flow.collectLatest
import kotlinx.coroutines.flow.combine
import kotlinx.coroutines.flow.distinctUntilChanged
import kotlinx.coroutines.flow.filter
import kotlinx.coroutines.flow.map
import kotlinx.coroutines.flow.mapNotNull
import kotlinx.coroutines.flow.onStart
import kotlinx.coroutines.launch

class CallActivity : ComponentActivity() {
    override fun onCreate(saved: Bundle?) {
        super.onCreate(saved)
        if (saved == null) answerIfAsked(intent)
        window.addFlags(WindowManager.LayoutParams.FLAG_KEEP_SCREEN_ON)

        val tiles = LinearLayout(this).apply { orientation = LinearLayout.VERTICAL }
        val buttons = LinearLayout(this)
        fun button(label: String, click: () -> Unit) = Button(this).also {
            it.text = label
            it.setOnClickListener { click() }
            buttons.addView(it)
        }
        val accept = button("Answer") { app.act { answer() } }
        val mute = button("Mute") {
            val muted = app.phone.state.value.call?.muted == true
            if (muted) getSystemService(AudioManager::class.java).isMicrophoneMute = false // lifts Telecom's mute too
            app.phone.setMuted(!muted)
        }
        val camera = button("Camera") { app.cameraOn.value = !app.cameraOn.value }
        button("Hang up") { app.act { hangUp() } }
        setContentView(LinearLayout(this).apply {
            orientation = LinearLayout.VERTICAL
            fitsSystemWindows = true
            addView(tiles, share())
            addView(buttons)
        })

        lifecycleScope.launch {
            combine(app.phone.state, app.cameraOn, ::Pair).collect { (state, cameraOn) ->
                val call = state.call ?: return@collect finish()
                accept.isVisible = !state.inCall
                mute.isVisible = state.inCall
                mute.text = if (call.muted) "Unmute" else "Mute"
                camera.isVisible = call.record?.video == true
                camera.text = if (cameraOn) "Stop video" else "Start video"
            }
        }
        lifecycleScope.launch {
            // Each return to the screen updates the service's types, in case a permission was granted meanwhile.
            repeatOnLifecycle(Lifecycle.State.RESUMED) {
                app.phone.state.map { it.inCall }.distinctUntilChanged()
                    .collect { if (it) startService(Intent(app, OngoingCall::class.java)) }
            }
        }
        lifecycleScope.launch {
            repeatOnLifecycle(Lifecycle.State.STARTED) {
                app.currentRoom.collectLatest { if (it != null) showVideo(it, tiles) }
            }
        }
    }

    override fun onNewIntent(intent: Intent) {
        super.onNewIntent(intent)
        answerIfAsked(intent)
    }

    private fun answerIfAsked(intent: Intent) {
        if (intent.action == "answer") app.act { answer() }
    }
}

private fun share() = LinearLayout.LayoutParams(ViewGroup.LayoutParams.MATCH_PARENT, 0, 1f)

private fun Room.videoTracks() = (remoteParticipants.values + localParticipant)
    .flatMap { it.trackPublications.values }.filter { !it.muted }.mapNotNull { it.track as? VideoTrack }

private suspend fun showVideo(room: Room, tiles: LinearLayout) = room.events.events
    .map { room.videoTracks() }.onStart { emit(room.videoTracks()) }.distinctUntilChanged()
    .collectLatest { tracks ->
        val views = tracks.associateWith { track ->
            TextureViewRenderer(tiles.context).also { view ->
                room.initVideoRenderer(view)
                view.setMirror(track is LocalVideoTrack)
                tiles.addView(view, share())
                track.addRenderer(view)
            }
        }
        try {
            awaitCancellation()
        } finally {
            for ((track, view) in views) {
                track.removeRenderer(view)
                tiles.removeView(view)
                view.release()
            }
        }
    }
