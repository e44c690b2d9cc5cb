// The network as the library uses it, and its implementation with the classes that Android and the JVM share.
package meridian.client

import java.io.ByteArrayOutputStream
import java.io.IOException
import java.io.InputStream
import java.net.HttpURLConnection
import java.net.URI
import java.net.URISyntaxException
import java.net.URL
import java.util.concurrent.ExecutorService
import java.util.concurrent.Executors
import java.util.concurrent.ThreadFactory
import javax.net.ssl.HttpsURLConnection
import javax.net.ssl.SSLSocketFactory
import kotlinx.coroutines.suspendCancellableCoroutine

/** HTTP and WebSockets. An app may implement it with OkHttp. The library sets its time limits by cancelling, so both functions must be cancellable. */
public interface Transport {
    /** Returns the response of any status, and follows no redirect. It may repeat a request whose connection has failed. Throws [IOException]. */
    public suspend fun exchange(request: HttpRequest): HttpResponse

    /** Returns a WebSocket that is open. Throws [IOException]. */
    public suspend fun openWebSocket(url: String, headers: Map<String, String>): WebSocket
}

/** A request. Its [body] is sent in UTF-8. A photo is sent as [image] in its place. */
public class HttpRequest(
    public val method: String,
    public val url: String,
    public val headers: Map<String, String> = emptyMap(),
    public val body: String? = null,
    public val image: ByteArray? = null,
)

/** A response with all of its [body], or with [image] in its place if its Content-Type begins with `image/`. */
public class HttpResponse(public val status: Int, public val body: String, public val image: ByteArray? = null)

/** A WebSocket that carries text. */
public interface WebSocket {
    /** Queues a message. It does not block, and does nothing once the connection has ended. */
    public fun send(text: String)

    /** Returns the next message. Throws [WebSocketClosedException] if the server has closed, and another [IOException] if the connection has failed. */
    public suspend fun receive(): String

    /** Ends the connection. It does not block, and may be called again. */
    public fun close()
}

/** The server has closed a WebSocket with a [code] (RFC 6455 §7.4). */
public class WebSocketClosedException(public val code: Int) : IOException("the server has closed the WebSocket with code $code")

/**
 * HttpURLConnection, and a WebSocket client that uses no HTTP proxy. A response may have 32 MiB, and a message 1 MiB.
 *
 * @param tls decides which certificates are trusted. Default: that of HttpsURLConnection.
 */
public class DefaultTransport(private val tls: SSLSocketFactory? = null) : Transport {
    override suspend fun exchange(request: HttpRequest): HttpResponse {
        val connection = httpUrl(request.url).openConnection() as HttpURLConnection
        return blocking(abort = { threads.execute { runCatching { connection.disconnect() } } }) {
            if (tls != null && connection is HttpsURLConnection) connection.sslSocketFactory = tls
            connection.requestMethod = request.method
            connection.instanceFollowRedirects = false
            connection.useCaches = false
            connection.connectTimeout = SOCKET_TIMEOUT_MS
            connection.readTimeout = SOCKET_TIMEOUT_MS
            connection.setRequestProperty("Accept", "application/json")
            for ((name, value) in checked(request.headers)) connection.setRequestProperty(name, value)
            // A streaming mode would stop the silent repetition of a request whose connection fails, but the JDK then drops the body of a 401.
            // Repeating is harmless: every request of the library may go to a second node anyway.
            if (request.body != null || request.method == "POST" || request.method == "PUT") {
                connection.doOutput = true
                connection.outputStream.use { it.write(request.image ?: request.body.orEmpty().toByteArray()) }
            }
            val status = connection.responseCode
            val body = (if (status >= 400) connection.errorStream else connection.inputStream)?.use(::readBody) ?: ByteArray(0)
            if (connection.contentType.orEmpty().startsWith("image/")) HttpResponse(status, "", body) else HttpResponse(status, String(body))
        }
    }

    override suspend fun openWebSocket(url: String, headers: Map<String, String>): WebSocket {
        val client = WebSocketClient()
        try {
            blocking(abort = {}) { client.connect(httpUrl(url), checked(headers), tls) }
        } catch (e: Exception) {
            client.close()
            throw e
        }
        return client
    }
}

/** Frees the thread of a request that was cancelled before it had a socket. It is above every time that the library waits for a silent node. */
internal const val SOCKET_TIMEOUT_MS = 30_000
private const val MAX_BODY_BYTES = 32 shl 20

internal val daemons = ThreadFactory { Thread(it, "meridian-io").apply { isDaemon = true } }

/** A WebSocket blocks a thread for as long as it is open, so these are not those of Dispatchers.IO, whose number is limited. */
internal val threads: ExecutorService = Executors.newCachedThreadPool(daemons)

/** Runs blocking I/O on another thread. Cancelling returns at once, and calls [abort], which must not block. */
internal suspend fun <T> blocking(abort: () -> Unit, io: () -> T): T = suspendCancellableCoroutine { continuation ->
    continuation.invokeOnCancellation { abort() }
    threads.execute {
        if (continuation.isActive) continuation.resumeWith(runCatching(io).recoverCatching { throw it as? IOException ?: IOException(it) })
    }
}

/** Throws [IOException] unless the URL is one of HTTP or of a WebSocket, and has a host. */
internal fun httpUrl(url: String): URL = try {
    URI(urlOf(url, null)).takeIf { (it.scheme == "http" || it.scheme == "https") && it.rawAuthority != null }?.toURL()
} catch (_: URISyntaxException) {
    null
} ?: throw IOException("not a URL of HTTP or of a WebSocket")

/** Returns the HTTP URL of a path at the node with a URL. */
internal fun urlOf(url: String, path: String?): String =
    (if (url.startsWith("ws")) "http" + url.drop(2) else url).let { if (path == null) it else it.trimEnd('/') + path }

/** The error does not quote the value, which may be a token. */
private fun checked(headers: Map<String, String>): Map<String, String> = headers.onEach { (name, value) ->
    if ((name + value).any { it !in ' '..'~' }) throw IOException("a header has a character that HTTP forbids")
}

private fun readBody(input: InputStream): ByteArray {
    val body = ByteArrayOutputStream()
    val buffer = ByteArray(8192)
    while (true) {
        val n = input.read(buffer)
        if (n < 0) return body.toByteArray()
        if (body.size() + n > MAX_BODY_BYTES) throw IOException("the response has more than $MAX_BODY_BYTES bytes")
        body.write(buffer, 0, n)
    }
}
