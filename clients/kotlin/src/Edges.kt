// The edges of a mesh, and the best one that answers.
package meridian.client

import kotlinx.coroutines.async
import kotlinx.coroutines.cancelChildren
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.selects.select
import kotlinx.coroutines.withTimeoutOrNull

/** A node that clients connect to, as the mesh lists it. */
public data class Edge(
    /** For an SDK: `ws://…` or `wss://…`. It may lead through another node, and so outlives this one. */
    val url: String,
    /** Of this node alone: `http://…` or `https://…` */
    val http: String? = null,
    val region: String = "",
    /** From 0 to 1, which is full. */
    val load: Double = 0.0,
    val draining: Boolean = false,
    /** The mesh asks the client to measure this edge, and to add [extraMs] for the room and the load. */
    val probe: Boolean = false,
    val extraMs: Long = 0,
    /** The round trip that this device has measured to the edge's region. */
    val rttMs: Long? = null,
)

/** What an SDK needs for the room of a call: `room.connect(url, token)`. [edges] are those to move to, best first. */
public data class Connection(val url: String, val token: String, val edges: List<Edge>) {
    override fun toString(): String = "Connection(url=$url)"
}

/** The edges for a client, best first. [network] is the client's as the mesh sees it; without it nothing is measured. */
/** The URL of this node alone, for measuring it. */
internal val Edge.own: String get() = http?.takeIf { it.startsWith("http") } ?: url

internal data class EdgeList(val edges: List<Edge> = emptyList(), val network: String? = null)

private const val AT_ONCE = 3
private const val READY_TIMEOUT_MS = 2000L

/** How long a better edge may take after another one has answered. */
internal const val PATIENCE_MS = 150L

internal fun listIn(answer: Fields) = EdgeList(
    answer.children("edges").mapNotNull { f ->
        f.text("url")?.let {
            val extraMs = f.double("extra_ms")?.toLong() ?: 0
            Edge(it, f.text("http"), f.text("region").orEmpty(), f.double("load") ?: 0.0, f.flag("draining"), f.flag("probe"), extraMs)
        }
    },
    answer.child("client")?.text("network")?.ifEmpty { null },
)

/** Returns null if no response comes in time. */
internal suspend fun Transport.within(timeoutMs: Long, request: HttpRequest): HttpResponse? = withTimeoutOrNull(timeoutMs) { orNull { exchange(request) } }

/** Reports whether the node at a URL accepts clients. */
internal suspend fun Transport.isReady(url: String) = within(READY_TIMEOUT_MS, HttpRequest("GET", urlOf(url, "/readyz")))?.status == 200

/** Returns the first of the URLs whose node accepts clients. It asks three at a time, and does not wait long for a silent one. */
internal suspend fun Transport.firstReady(urls: List<String>): String? = urls.distinct().chunked(AT_ONCE).firstNotNullOfOrNull { firstOf(it) }

private suspend fun Transport.firstOf(urls: List<String>): String? = coroutineScope {
    val answers = urls.map { url -> async { url.takeIf { isReady(it) } } }
    val waiting = answers.toMutableList()
    var any: String? = null
    while (any == null && waiting.isNotEmpty()) {
        any = select { for (answer in waiting.toList()) answer.onAwait { url -> url.also { waiting.remove(answer) } } }
    }
    withTimeoutOrNull(PATIENCE_MS) { answers.firstNotNullOfOrNull { it.await() } }
    answers.firstNotNullOfOrNull { if (it.isCompleted) it.await() else null }.also { coroutineContext.cancelChildren() }
}
