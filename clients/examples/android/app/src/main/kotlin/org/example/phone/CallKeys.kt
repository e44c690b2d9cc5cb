// Passes a call's keys to the SDK. That asks getLatestKeyIndex only when a track is published, and has no public way
// to change a running track's key, so `update` reads its private field frameCryptors.
package org.example.phone

import io.livekit.android.e2ee.BaseKeyProvider
import io.livekit.android.e2ee.E2EEManager
import io.livekit.android.e2ee.KeyProvider
import io.livekit.android.room.Room
import livekit.org.webrtc.FrameCryptor
import meridian.client.Encryption

class CallKeys(
    private val base: KeyProvider = BaseKeyProvider(ratchetWindowSize = 0, discardFrameWhenCryptorNotReady = true),
) : KeyProvider by base {
    @Volatile private var sendWith = 0

    override fun getLatestKeyIndex(participantId: String) = sendWith

    fun update(room: Room, encryption: Encryption) {
        for (key in encryption.keys) setSharedKey(key.passphrase, key.index)
        sendWith = encryption.sendWith ?: return
        val manager = room.e2eeManager ?: return
        val cryptors = E2EEManager::class.java.getDeclaredField("frameCryptors")
            .apply { isAccessible = true }.get(manager) as Map<*, *>
        for (cryptor in cryptors.values.toList()) (cryptor as FrameCryptor).keyIndex = sendWith
    }
}
