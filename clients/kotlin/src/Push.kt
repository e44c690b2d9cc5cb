// The push messages of a mesh, and the addresses that it sends them to.
package meridian.client

/** A push of the mesh. It may be late: give it to [Phone.handlePush], which asks the mesh. */
public data class Push(
    val type: Type,
    val callId: String,
    /** The same in a ring and its end. */
    val ringId: String?,
    /** Who is called. */
    val user: String,
    val caller: String,
    val callerName: String,
    val video: Boolean,
) {
    public enum class Type { RING, ANSWERED, ENDED, MISSED }

    public companion object {
        /** Reads the `data` of a message of FCM. Returns null for that of another sender. */
        public fun read(data: Map<String, Any?>): Push? = read(Fields(data))

        /** Reads the decrypted body of a message of UnifiedPush. Returns null for that of another sender. */
        public fun read(json: String): Push? = fieldsIn(json)?.let { read(it) }

        private fun read(outer: Fields): Push? {
            val f = listOf("meridian", "data").firstNotNullOfOrNull { outer.child(it) ?: outer.text(it)?.let(::fieldsIn) } ?: outer
            fun text(name: String) = f.text(name)?.ifEmpty { null }
            return Push(
                type = f.choice<Type>("type") ?: return null, callId = text("call_id")?.lowercase() ?: return null, ringId = text("ring_id"),
                user = text("user") ?: return null, caller = text("caller").orEmpty(), callerName = text("caller_name") ?: text("caller").orEmpty(),
                video = f.flag("video") || text("video") == "true",
            )
        }
    }
}

/** Whether the call of a push rings for the user now. */
public enum class PushResult {
    RINGING,
    OVER,

    /** No node answers. */
    UNKNOWN,
}

/** Where the mesh sends a device's pushes. */
public sealed interface PushAddress {
    /** The registration token of Firebase Cloud Messaging. */
    public class Fcm(public val token: String) : PushAddress

    /** An endpoint of UnifiedPush, with the keys of RFC 8291 in base64url. */
    public class UnifiedPush(public val endpoint: String, public val p256dh: String, public val auth: String) : PushAddress

    /** A subscription of Web Push, with the keys of RFC 8291 in base64url. */
    public class WebPush(public val endpoint: String, public val p256dh: String, public val auth: String) : PushAddress

    /** The tokens of APNs: [voipToken] from PushKit, and [token] for alerts. With [sandbox] they are of Apple's development environment. */
    public class Apns(public val token: String?, public val voipToken: String? = null, public val sandbox: Boolean = false) : PushAddress
}

internal fun bodyOf(address: PushAddress): Map<String, Any?> = when (address) {
    is PushAddress.Fcm -> mapOf("service" to "fcm", "token" to address.token)
    is PushAddress.UnifiedPush -> mapOf("service" to "unifiedpush", "endpoint" to address.endpoint, "keys" to keysOf(address.p256dh, address.auth))
    is PushAddress.WebPush -> mapOf("service" to "webpush", "endpoint" to address.endpoint, "keys" to keysOf(address.p256dh, address.auth))
    is PushAddress.Apns -> mapOf("service" to "apns", "token" to address.token, "voip_token" to address.voipToken, "sandbox" to address.sandbox)
}

private fun keysOf(p256dh: String, auth: String) = mapOf("p256dh" to p256dh, "auth" to auth)
