// The format of docs/apps/encryption.md: a device's key, the roster of a call with its code, and the sealing of a call's key.
package meridian.client

import java.security.GeneralSecurityException
import java.security.KeyPair
import java.security.MessageDigest
import java.security.interfaces.ECPrivateKey

/** Keeps the device's key pair for each user elsewhere than in the [Storage], as in the Android Keystore. */
public interface DeviceKeys {
    /** Returns the user's pair of P-256 for ECDH, and makes one if there is none. If it throws, the device cannot encrypt. */
    public suspend fun load(user: String): KeyPair

    /** Deletes the pair of a user who is signed out. */
    public suspend fun delete(user: String)
}

/** A key for the SDK's key provider: [passphrase] is the text of a shared key, and [index] its place in the key ring. */
public data class FrameKey(val index: Int, val passphrase: String) {
    override fun toString(): String = "FrameKey(index=$index)"
}

/** The number of keys in the key ring of LiveKit's SDKs. */
internal const val RING_SIZE = 16
private const val KEY_BYTES = 32
private const val MAX_KNOWN_DEVICES = 2000

internal fun randomKey(index: Long) = FrameKey(index.mod(RING_SIZE), base64Url(randomBytes(KEY_BYTES)))

/** Those who are in a call. */
internal class Roster(call: Call) {
    val members = call.invitations.filter { it.isIn }
    private val lines = members.map { "${it.publicKey.orEmpty()} ${base64Url(it.user.toByteArray())}\n" }.sorted()
    val text = lines.joinToString("")
    val digest: ByteArray by lazy { MessageDigest.getInstance("SHA-256").digest("meridian roster 1\n$text".toByteArray()) }

    /** The thirty digits that people compare. */
    val code: String
        get() = digest.asList().chunked(5).take(6).joinToString(" ") { group ->
            (group.fold(0L) { sum, byte -> sum * 256 + (byte.toInt() and 0xff) } % 100_000).toString().padStart(5, '0')
        }

    /** Reports whether every device of this roster is in the other. */
    fun within(other: Roster) = other.lines.toSet().containsAll(lines)

    fun of(user: String?) = members.find { it.user == user }

    /** Returns what binds a sealed key to its call, its epoch and this roster. */
    fun info(call: String, epoch: Long) = "meridian call key 1\n${call.lowercase()}\n$epoch\n".toByteArray() + digest
}

/** What a device finds in a sealed key. [early] tells a caller that has restarted that devices that ring have the key too. */
internal data class Secret(val key: FrameKey, val previous: FrameKey? = null, val early: Boolean = false)

/** Its functions may block, and throw [GeneralSecurityException]. */
internal class DeviceKey(private val pair: KeyPair) {
    val publicKey = base64Url(P256.bytesOf(pair.public))

    fun seal(secret: Secret, to: String, info: ByteArray): String {
        val rest = secret.previous?.let { byteArrayOf(it.index.toByte()) + fromBase64Url(it.passphrase) } ?: if (secret.early) byteArrayOf(1) else ByteArray(0)
        return base64Url(Hpke.seal(pair, fromBase64Url(to), info, fromBase64Url(secret.key.passphrase) + rest))
    }

    /** Throws if anything differs from what the device with the public key [from] saw. */
    fun open(sealed: String, from: String, info: ByteArray, epoch: Long): Secret {
        val plain = Hpke.open(pair, fromBase64Url(from), info, fromBase64Url(sealed))
        val previous = when (plain.size) {
            KEY_BYTES, KEY_BYTES + 1 -> null
            2 * KEY_BYTES + 1 -> FrameKey(plain[KEY_BYTES].toInt().mod(RING_SIZE), base64Url(plain.copyOfRange(KEY_BYTES + 1, plain.size)))
            else -> throw GeneralSecurityException("the sealed key has a wrong length")
        }
        return Secret(FrameKey(epoch.mod(RING_SIZE), base64Url(plain.copyOf(KEY_BYTES))), previous, early = plain.size == KEY_BYTES + 1)
    }
}

/** Keeps one pair in a slot, as a JSON Web Key. */
internal class StoredKeys(private val slot: Slot) : DeviceKeys {
    override suspend fun load(user: String): KeyPair = orNull { slot.read()?.let(::pairIn) } ?: P256.generate().also { pair ->
        val point = P256.bytesOf(pair.public)
        val parts = mapOf("d" to P256.bytesOf((pair.private as ECPrivateKey).s), "x" to point.copyOfRange(1, 33), "y" to point.copyOfRange(33, 65))
        slot.write(mapOf("kty" to "EC", "crv" to "P-256") + parts.mapValues { base64Url(it.value) })
    }

    override suspend fun delete(user: String) = slot.write(null)
}

internal fun pairIn(jwk: Fields): KeyPair =
    P256.pair(fromBase64Url(jwk.required("d")), byteArrayOf(4) + fromBase64Url(jwk.required("x")) + fromBase64Url(jwk.required("y")))

/** The public keys that this device has seen of each user, newest first. */
internal class KnownDevices(private val slot: Slot) {
    /** Remembers the keys of members, and returns the users who were known only by other keys. Guests are new in every call, and are left out. */
    suspend fun meet(members: List<Invitation>): List<String> {
        var changed = emptyList<String>()
        slot.change { kept ->
            val known = devicesIn(kept)
            val unknown = members.filter { !it.guest }.map { it.user to it.publicKey } - known.toSet()
            changed = unknown.mapNotNull { it.first }.filter { user -> known.any { it.first == user } }
            if (unknown.isEmpty()) null else mapOf("devices" to (unknown + known).take(MAX_KNOWN_DEVICES).map { mapOf("user" to it.first, "key" to it.second) })
        }
        return changed
    }

    /** Returns the devices that are known, or whose users are not. It remembers nothing. */
    suspend fun plausible(askers: List<Call.Asker>): List<Call.Asker> {
        val known = devicesIn(slot.read())
        return askers.filter { asker -> (asker.user to asker.publicKey) in known || known.none { it.first == asker.user } }
    }

    private fun devicesIn(kept: Fields?): List<Pair<String?, String?>> = kept?.children("devices").orEmpty().map { it.text("user") to it.text("key") }
}
