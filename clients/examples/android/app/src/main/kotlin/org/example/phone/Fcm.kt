// Pushes by Firebase Cloud Messaging.
package org.example.phone

import com.google.firebase.messaging.FirebaseMessaging
import com.google.firebase.messaging.FirebaseMessagingService
import com.google.firebase.messaging.RemoteMessage
import kotlin.time.Duration.Companion.seconds
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withTimeoutOrNull
import meridian.client.Push
import meridian.client.PushAddress

class Fcm : FirebaseMessagingService() {
    override fun onNewToken(token: String) = app.act { registerPush(PushAddress.Fcm(token)) }

    override fun onMessageReceived(message: RemoteMessage) {
        val push = Push.read(message.data) ?: return
        // This is a background thread. Android may freeze the process once the function has returned.
        if (Account.userId != null) runBlocking { withTimeoutOrNull(9.seconds) { app.phone.handlePush(push) } }
    }
}

/** Call it after the sign-in, because the token may be older than that. */
fun App.registerFcm() {
    FirebaseMessaging.getInstance().token.addOnSuccessListener { token -> act { registerPush(PushAddress.Fcm(token)) } }
}
