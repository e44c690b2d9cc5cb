// The way to a mesh: which node is asked, and which one next when that fails.
package meridian.client

import java.net.URLEncoder
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.delay
import kotlinx.coroutines.launch

internal class Request(
    val method: String,
    val path: String,
    val query: Map<String, Any?> = emptyMap(),
    val body: Map<String, Any?>? = null,
    /** The request would take effect twice if it were repeated, so it gets an Idempotency-Key. */
    val once: Boolean = false,
    /** The route does not take the user's token. */
    val open: Boolean = false,
    /** A token in place of the user's. */
    val token: String? = null,
    /** An Idempotency-Key that outlasts this request. */
    val key: String? = null,
    /** An image in place of a body. */
    val upload: ByteArray? = null,
    /** The answer is an image, which is read as the field `image`. */
    val image: Boolean = false,
)

/** A node needs up to six seconds to find the successor of a node that has failed. */
private const val TIMEOUT_MS = 8000L

/** As long as a node waits for a photo. */
private const val UPLOAD_TIMEOUT_MS = 60_000L
private const val LIST_TIMEOUT_MS = 5000L
private const val MAX_REPEATS = 8
private const val REPEAT_MS = 500L

internal fun escape(text: String): String = URLEncoder.encode(text, "UTF-8").replace("+", "%20")

internal fun queryOf(query: Map<String, Any?>): String =
    query.entries.filter { it.value != null }.mapIndexed { n, (name, value) -> "${if (n == 0) '?' else '&'}$name=${escape(value.toString())}" }.joinToString("")

/** It is confined to the dispatcher of [scope], to which [request] changes by itself. */
internal class Mesh(
    urls: List<String>,
    source: TokenSource?,
    val transport: Transport,
    val scope: CoroutineScope,
    val region: String? = null,
    storage: Storage = MemoryStorage(),
) {
    val tokens = Tokens(source, scope)
    val probe = Probe(transport, Slot(storage, "meridian.edges"), scope)
    private val seeds = urls.ifEmpty { listOf("") }.map { url ->
        require(runCatching { httpUrl(url) }.isSuccess) { "\"$url\" is not the URL of a node: write it as https://call.example.org" }
        urlOf(url, "")
    }
    private var list = EdgeList()
    private val known = Slot(storage, "meridian.nodes")

    /** The nodes of the last run, until one has given the present list. Those that other URLs have led to may belong to another mesh, and must get no token. */
    private var former = emptyList<String>()
    private val recalled = scope.launch(start = CoroutineStart.LAZY) { former = known.read()?.takeIf { it.texts("urls") == seeds }?.texts("nodes").orEmpty() }

    /** The URL of the node that is asked now, without a slash at its end. */
    var base = seeds[0]
        private set

    /** The edges that take clients, best first. */
    private val edges get() = probe.order(list).filter { !it.draining }.sortedBy { it.region != region }

    /** Gets the list of edges, measures them, and turns to the best. It waits for measurements only in a network that is new. */
    suspend fun locate() {
        if (refresh()) base = bases()[0]
    }

    /** Is [locate] without leaving the present node. Reports whether a node has answered. */
    suspend fun refresh(): Boolean {
        val answer = orNull { request(Request("GET", "/v1/edges", open = true), ::listIn) }
        if (answer == null || answer.edges.isEmpty()) return false
        val next = if (region == null) answer else EdgeList(answer.edges)
        probe.measure(next)
        list = next
        former = emptyList()
        scope.launch { known.write(mapOf("urls" to seeds, "nodes" to bases())) }
        return true
    }

    /** Turns to the best node that answers. A suspect comes last. */
    suspend fun failOver(suspect: String? = null) {
        val bases = bases()
        val after = bases.indexOfFirst { it == suspect } + 1
        val order = bases.drop(after) + bases.take(after)
        base = (if (order.size > 1) transport.firstReady(order) else null) ?: order[0]
    }

    /**
     * Returns the connection to a call's room, whose edge the mesh has chosen. Only if this device has measured another region to be the best does it
     * spend a request on the list for that room.
     */
    suspend fun connection(url: String, token: String): Connection {
        val edges = edges
        val disagrees = edges.firstOrNull()?.let { best -> best.rttMs != null && best.region != edges.find { it.url == url }?.region } ?: false
        val answer = if (disagrees) transport.within(LIST_TIMEOUT_MS, HttpRequest("GET", "$base/v1/edges", bearer(token))) else null
        val forRoom = answer?.let { fieldsIn(it.body) }?.let { probe.order(listIn(it)) }.orEmpty()
        return if (forRoom.isEmpty()) Connection(url, token, edges) else Connection(forRoom[0].url, token, forRoom)
    }

    /** Sends a request to one node after the other until one decides it. A refused token is renewed once. Throws [ApiException]. */
    suspend fun <T> request(request: Request, read: (Fields) -> T): T = scope.confined {
        val headers = buildMap {
            if (request.body != null) put("Content-Type", "application/json")
            if (request.upload != null) put("Content-Type", "application/octet-stream")
            if (request.once || request.key != null) put("Idempotency-Key", request.key ?: randomId())
        }
        recalled.join()
        val own = !request.open && request.token == null
        val token = if (own) tokens.get() else request.token
        suspend fun sendWith(token: String?) = try {
            send(request, headers + bearer(token), read)
        } catch (e: ApiException) {
            if (own && e.code == ErrorCode.SIGNED_OUT) tokens.signedOut(token)
            throw e
        }
        try {
            sendWith(token)
        } catch (e: ApiException) {
            val next = if (own && e.status == 401) tokens.renew(token) else null
            if (next == null || next == token) throw e
            sendWith(next)
        }
    }

    /** The page of a proxy or of a hotel's network is no answer. The node that answers is asked next, unless a better one was found meanwhile. */
    private suspend fun <T> send(request: Request, headers: Map<String, String>, read: (Fields) -> T): T {
        var problem = ApiException(ErrorCode.UNREACHABLE, "no node answers", "check the connection")
        val first = base
        for (node in (listOf(first) + bases()).distinct()) {
            val url = node + request.path + queryOf(request.query)
            val response = exchange(HttpRequest(request.method, url, headers, request.body?.let(::toJson), request.upload)) ?: continue
            val answer = when {
                request.image && response.status == 200 -> response.image?.let { Fields(mapOf("image" to it)) }
                else -> fieldsIn(if (response.status == 204) "{}" else response.body)
            } ?: continue
            try {
                if (response.status in 200..299) return read(answer).also { if (base == first) base = node }
                val code = choiceOf<ErrorCode>(answer.required("code")) ?: ErrorCode.UNKNOWN
                problem = ApiException(code, answer.required("error"), answer.text("hint").orEmpty(), response.status)
            } catch (_: JsonException) {
                continue
            }
            if (problem.code == ErrorCode.UNAVAILABLE) continue
            if (base == first) base = node
            break
        }
        throw problem
    }

    /** Repeats a request that another node is still executing. Giving up at once would leave its call ringing without a caller. */
    private suspend fun exchange(request: HttpRequest): HttpResponse? {
        val timeoutMs = if (request.image == null) TIMEOUT_MS else UPLOAD_TIMEOUT_MS
        repeat(MAX_REPEATS) {
            val response = transport.within(timeoutMs, request)
            if (response == null || response.status < 400 || fieldsIn(response.body)?.text("code") != "in_progress") return response
            delay(REPEAT_MS)
        }
        return transport.within(timeoutMs, request)
    }

    private fun bases() = (edges.map { urlOf(it.own, "") } + seeds + former).distinct()
}

internal fun bearer(token: String?): Map<String, String> = if (token == null) emptyMap() else mapOf("Authorization" to "Bearer $token")
