// The ring and the running call. Android accepts a CallStyle notification only with a full-screen intent, as the ring
// has, or from a foreground service.
package org.example.phone

import android.Manifest
import android.app.Notification
import android.app.NotificationChannel
import android.app.NotificationManager
import android.app.PendingIntent
import android.app.Service
import android.content.BroadcastReceiver
import android.content.Context
import android.content.Intent
import android.content.pm.ServiceInfo
import android.media.AudioAttributes
import android.provider.Settings
import androidx.core.app.NotificationCompat
import androidx.core.app.ServiceCompat
import kotlinx.coroutines.flow.filter
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.launch
import meridian.client.Phase
import meridian.client.PhoneState

private const val RING = 1
private const val ONGOING = 2

private fun Context.screen(action: String) = PendingIntent.getActivity(
    this, 0, Intent(this, CallActivity::class.java).setAction(action), PendingIntent.FLAG_IMMUTABLE
)

private fun Context.hangUpIntent() =
    PendingIntent.getBroadcast(this, 0, Intent(this, HangUp::class.java), PendingIntent.FLAG_IMMUTABLE)

private fun Context.otherSide(): androidx.core.app.Person {
    val state = app.phone.state.value
    val others = state.call?.record?.invitations.orEmpty().filter { it.user != state.user }
    return androidx.core.app.Person.Builder()
        .setName(others.joinToString { it.name ?: it.user }.ifEmpty { "Call" }).build()
}

private fun Context.notification(
    channel: NotificationChannel,
    style: NotificationCompat.CallStyle
): NotificationCompat.Builder {
    getSystemService(NotificationManager::class.java).createNotificationChannel(channel)
    return NotificationCompat.Builder(this, channel.id).setSmallIcon(android.R.drawable.sym_action_call).setStyle(style)
        .setCategory(NotificationCompat.CATEGORY_CALL).setOngoing(true).setContentIntent(screen("show"))
}

fun Context.ring() {
    val channel = NotificationChannel("rings", "Incoming calls", NotificationManager.IMPORTANCE_HIGH)
    channel.setSound(
        Settings.System.DEFAULT_RINGTONE_URI,
        AudioAttributes.Builder().setUsage(AudioAttributes.USAGE_NOTIFICATION_RINGTONE).build()
    )
    val style = NotificationCompat.CallStyle.forIncomingCall(otherSide(), hangUpIntent(), screen("answer"))
    val ring = notification(channel, style).setFullScreenIntent(screen("show"), true).build()
    ring.flags = ring.flags or Notification.FLAG_INSISTENT // repeats the ringtone
    getSystemService(NotificationManager::class.java).notify(RING, ring)
}

fun Context.stopRinging() = getSystemService(NotificationManager::class.java).cancel(RING)

class HangUp : BroadcastReceiver() {
    override fun onReceive(context: Context, intent: Intent) = context.app.act { hangUp() }
}

val PhoneState.inCall get() = call != null && call?.phase != Phase.INCOMING

/**
 * Keeps the microphone and the camera working in the background. From Android 14 their service types throw
 * SecurityException unless the app has the permission and is visible. So it asks only for what is granted, and the
 * call screen starts it.
 */
class OngoingCall : Service() {
    override fun onBind(intent: Intent?) = null

    override fun onStartCommand(intent: Intent?, flags: Int, startId: Int): Int {
        val channel = NotificationChannel("calls", "Running calls", NotificationManager.IMPORTANCE_LOW)
        val style = NotificationCompat.CallStyle.forOngoingCall(otherSide(), hangUpIntent())
        val shown = notification(channel, style).build()
        var types = ServiceInfo.FOREGROUND_SERVICE_TYPE_PHONE_CALL
        if (granted(Manifest.permission.RECORD_AUDIO)) types = types or ServiceInfo.FOREGROUND_SERVICE_TYPE_MICROPHONE
        if (granted(Manifest.permission.CAMERA)) types = types or ServiceInfo.FOREGROUND_SERVICE_TYPE_CAMERA
        ServiceCompat.startForeground(this, ONGOING, shown, types)
        app.serviceRuns.value = true
        app.scope.launch {
            app.phone.state.first { !it.inCall }
            stopSelf(startId)
        }
        return START_NOT_STICKY
    }

    override fun onDestroy() {
        app.serviceRuns.value = false
    }
}
