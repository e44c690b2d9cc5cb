// What a phone keeps of its user between two starts.
package meridian.client

import kotlinx.coroutines.CoroutineDispatcher
import kotlinx.coroutines.withContext

internal class Installation(
    private val storage: Storage,
    val guest: Boolean,
    private val deviceId: String?,
    private val policy: EncryptionPolicy,
    private val appKeys: DeviceKeys?,
    private val worker: CoroutineDispatcher,
) {
    /** The slots outlive a stop, so that a read of the next start follows the writes of the last. */
    private val slots = HashMap<String, Slot>()

    /** Returns the device of a user, and makes its ID and its key at the first start. */
    suspend fun load(user: String): Identity {
        val slot = slot(user, "device")
        val id = deviceId ?: slot.read()?.text("id") ?: randomId().also { slot.write(mapOf("id" to it)) }
        val keys = keysOf(user)
        val key = if (policy == EncryptionPolicy.OFF) null else orNull { withContext(worker) { DeviceKey(keys.load(user)) } }
        return Identity(id, key, KnownDevices(slot(user, "known")), policy == EncryptionPolicy.REQUIRED, worker)
    }

    /** Returns the slot with what the phone needs to return to its call. */
    fun callOf(user: String) = slot(user, "call")

    fun outboxOf(user: String) = slot(user, "outbox")

    suspend fun forget(user: String) {
        val keys = keysOf(user)
        orNull { withContext(worker) { keys.delete(user) } }
        slot(user, "known").write(null)
        callOf(user).write(null)
        outboxOf(user).write(null)
    }

    private fun keysOf(user: String) = appKeys?.takeUnless { guest } ?: StoredKeys(slot(user, "key"))

    private fun slot(user: String, part: String): Slot {
        val name = if (guest) "meridian.guest.$part" else "meridian.user.$user.$part"
        return slots.getOrPut(name) { Slot(storage, name) }
    }
}
