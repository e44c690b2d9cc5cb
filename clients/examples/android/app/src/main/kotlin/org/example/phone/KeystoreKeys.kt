// Keeps the device's private key in the Android Keystore: pass `keys = KeystoreKeys` to Phone.
package org.example.phone

import android.security.keystore.KeyGenParameterSpec
import android.security.keystore.KeyProperties
import androidx.annotation.RequiresApi
import java.security.KeyPair
import java.security.KeyPairGenerator
import java.security.KeyStore
import java.security.spec.ECGenParameterSpec
import meridian.client.DeviceKeys

@RequiresApi(31)
object KeystoreKeys : DeviceKeys {
    private fun store() = KeyStore.getInstance("AndroidKeyStore").apply { load(null) }

    override suspend fun load(user: String): KeyPair {
        val kept = store().getEntry("meridian.$user", null) as? KeyStore.PrivateKeyEntry
        if (kept != null) return KeyPair(kept.certificate.publicKey, kept.privateKey)
        val spec = KeyGenParameterSpec.Builder("meridian.$user", KeyProperties.PURPOSE_AGREE_KEY)
            .setAlgorithmParameterSpec(ECGenParameterSpec("secp256r1")).build()
        return KeyPairGenerator.getInstance(KeyProperties.KEY_ALGORITHM_EC, "AndroidKeyStore")
            .apply { initialize(spec) }.generateKeyPair()
    }

    override suspend fun delete(user: String) = store().deleteEntry("meridian.$user")
}
