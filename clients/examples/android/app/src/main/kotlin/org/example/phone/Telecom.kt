// Reports calls to a self-managed ConnectionService. Android then routes the audio, forwards headset buttons, and
// arbitrates between the calls of all apps.
package org.example.phone

import android.content.ComponentName
import android.content.Intent
import android.net.Uri
import android.os.Bundle
import android.telecom.CallAudioState
import android.telecom.ConnectionRequest
import android.telecom.ConnectionService
import android.telecom.DisconnectCause
import android.telecom.PhoneAccount
import android.telecom.PhoneAccountHandle
import android.telecom.TelecomManager
import androidx.core.os.bundleOf
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.filterNotNull
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.launch
import meridian.client.CurrentCall
import meridian.client.Phase

suspend fun App.runCall(first: CurrentCall): Unit = coroutineScope {
    val telecom = getSystemService(TelecomManager::class.java)
    val account = PhoneAccountHandle(ComponentName(app, Connections::class.java), "calls")
    telecom.registerPhoneAccount(
        PhoneAccount.builder(account, "Calls").setCapabilities(PhoneAccount.CAPABILITY_SELF_MANAGED).build()
    )
    val system = SystemCall(app).also { systemCall = it }
    // The camera begins off in a meeting, after a move and after a restart.
    cameraOn.value = first.phase in setOf(Phase.DIALING, Phase.OUTGOING, Phase.INCOMING)
    try {
        if (first.phase == Phase.INCOMING) {
            system.setRinging()
            telecom.addNewIncomingCall(account, Bundle())
        } else {
            system.setDialing()
            telecom.placeCall(
                Uri.fromParts("sip", "call", null), bundleOf(TelecomManager.EXTRA_PHONE_ACCOUNT_HANDLE to account)
            )
        }
        launch {
            calls.first { it.phase != Phase.INCOMING }
            stopRinging()
            startActivity(Intent(app, CallActivity::class.java).addFlags(Intent.FLAG_ACTIVITY_NEW_TASK))
            val video = calls.first { it.phase == Phase.ACTIVE }.record?.video == true
            system.setActive()
            if (video && system.audio.filterNotNull().first().route == CallAudioState.ROUTE_EARPIECE) {
                system.setAudioRoute(CallAudioState.ROUTE_SPEAKER)
            }
        }
        carryMedia()
    } finally {
        systemCall = null
        stopRinging()
        system.setDisconnected(DisconnectCause(DisconnectCause.LOCAL))
        system.destroy()
    }
}

class SystemCall(private val app: App) : android.telecom.Connection() {
    val audio = MutableStateFlow<CallAudioState?>(null)

    init {
        connectionProperties = PROPERTY_SELF_MANAGED
        audioModeIsVoip = true
    }

    // Telecom also calls this for a new route, which must not unmute the user.
    // Android 14 deprecates it and setAudioRoute, but earlier versions lack their successors.
    override fun onCallAudioStateChanged(state: CallAudioState) {
        if (state.isMuted != (audio.value?.isMuted ?: false)) app.phone.setMuted(state.isMuted)
        audio.value = state
    }

    override fun onShowIncomingCallUi() = app.ring()
    override fun onSilence() = app.stopRinging()
    override fun onAnswer(videoState: Int) = app.act { answer() }
    override fun onReject() = app.act { hangUp() }
    override fun onDisconnect() = app.act { hangUp() }
}

class Connections : ConnectionService() {
    private fun current() = app.systemCall ?: android.telecom.Connection.createCanceledConnection()

    override fun onCreateIncomingConnection(account: PhoneAccountHandle?, request: ConnectionRequest?) = current()
    override fun onCreateOutgoingConnection(account: PhoneAccountHandle?, request: ConnectionRequest?) = current()

    // Telecom refuses a call, for example during an emergency call.
    // Declining would end the ring on the user's other devices too.
    override fun onCreateOutgoingConnectionFailed(account: PhoneAccountHandle?, request: ConnectionRequest?) =
        app.act { hangUp() }
    override fun onCreateIncomingConnectionFailed(account: PhoneAccountHandle?, request: ConnectionRequest?) = Unit
}
