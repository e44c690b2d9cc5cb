// Measures the edges that the mesh has marked, remembers the round trips for each network, and orders a list by them. Times are in milliseconds.
package meridian.client

import kotlin.math.abs
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job
import kotlinx.coroutines.delay
import kotlinx.coroutines.launch

/** A client goes at most this far out of its way for a room, or to avoid load. It is roomReach of package geo. */
private const val REACH_MS = 40L

/** Edges that differ by less keep the mesh's order. */
private const val TIE_MS = 10L

/** A figure takes a round trip each for TCP, TLS and two requests, and this time for the name and the processors. */
private const val SETUP_MS = 50L

/** After the best edge has answered, the choice waits at most one round trip to it and this time. */
private const val WAIT_MS = 50L

/** Older figures are still used, but measured again in the background. */
private const val FRESH_MS = 60_000L

/** That begins so much later, to take nothing from a call that is being answered. */
private const val AFTER_JOIN_MS = 3000L
private const val EXPIRY_MS = 7 * 24 * 3600_000L
private const val MAX_FIGURES = 64

/** [rtt] is 0 if the region has not answered. A wrong clock only makes a figure seem old, so that it is measured again. */
private class Figure(val network: String?, val region: String?, val rtt: Long, val at: Long = System.currentTimeMillis()) {
    val age get() = abs(System.currentTimeMillis() - at)
}

/** It is confined to the dispatcher of [scope]. [now] is a monotonic clock. */
internal class Probe(
    private val transport: Transport,
    private val slot: Slot,
    private val scope: CoroutineScope,
    private val now: () -> Long = { System.nanoTime() / 1_000_000 },
) {
    /** Newest first, and null until they are read. */
    private var figures: List<Figure>? = null
    private var running: Job? = null
    private var renewal: Job? = null

    /** Measures the marked edges of a list for [order]. It waits only if the network or one of the regions is new. */
    suspend fun measure(list: EdgeList) {
        val network = list.network ?: return
        if (figures == null) {
            val kept = slot.read()?.children("figures").orEmpty()
                .map { Figure(it.text("network"), it.text("region"), it.long("rtt") ?: -1, it.long("at") ?: 0) }
            figures = figures ?: kept.filter { it.rtt in 0..FRESH_MS }
        }
        val marked = list.edges.filter { it.probe }
        fun isNew() = marked.any { recall(network, it.region) == null }
        if (isNew()) running?.join()
        if (isNew()) return race(marked, network).also { running = it }.join()
        if (renewal?.isActive == true || marked.none { (recall(network, it.region)?.age ?: 0) > FRESH_MS }) return
        renewal = scope.launch {
            delay(AFTER_JOIN_MS)
            race(marked, network).join()
        }
    }

    fun stop() {
        renewal?.cancel()
    }

    /** Orders a list by the figures of its network. The nodes of a region share the figure of its marked edge. Edges without one follow in the mesh's order. */
    fun order(list: EdgeList): List<Edge> {
        var left = list.edges.filter { it.probe }.mapNotNull { edge -> recall(list.network, edge.region)?.takeIf { it.rtt > 0 }?.let { edge to it.rtt } }
        val first = ArrayList<Edge>()
        while (left.isNotEmpty()) {
            val near = left.minOf { it.second }.let { least -> left.filter { it.second <= least + REACH_MS } }
            val least = near.minOf { (edge, rtt) -> rtt + edge.extraMs }
            val (best, rtt) = near.find { (edge, rtt) -> rtt + edge.extraMs - least < TIE_MS } ?: near.first()
            list.edges.filter { it.region == best.region && !it.draining && it.load < 1 }.mapTo(first) { it.copy(rttMs = rtt) }
            left = left.filter { it.first.region != best.region }
        }
        return first + list.edges.filter { edge -> first.none { it.url == edge.url } }
    }

    /** Measures edges at once. The job ends when none that has yet to answer can be the best, or when waiting for it would cost too much. */
    private fun race(edges: List<Edge>, network: String): Job {
        val began = now()
        val decided = CompletableDeferred<Unit>()
        val answeredAt = HashMap<String, Long>()
        val waiting = edges.toMutableList()
        var timer: Job? = null

        // The next call does not wait for the silent ones either. If all are silent, the device is offline, which says nothing of its network.
        fun finish() {
            val silent = edges.filter { answeredAt.isNotEmpty() && it.url !in answeredAt }
            for (edge in silent) if (edge !in waiting || recall(network, edge.region) == null) remember(network, edge.region, 0)
            decided.complete(Unit)
        }

        fun review() {
            timer?.cancel()
            if (waiting.isEmpty()) return finish()
            val best = order(EdgeList(edges.filter { it.url in answeredAt }, network)).firstOrNull() ?: return
            val rtt = best.rttMs ?: return
            // The mesh's first choice wins a tie, and gets as much time as firstReady gives it.
            val favourite = waiting[0] === edges[0]
            val slowestWinner = rtt + (waiting.maxOf { best.extraMs - it.extraMs } + if (favourite) TIE_MS else 0).coerceIn(-REACH_MS, REACH_MS)
            val limit = answeredAt.getValue(best.url) + maxOf(rtt + WAIT_MS, if (favourite) PATIENCE_MS else 0)
            timer = scope.after(minOf(began + 4 * slowestWinner + SETUP_MS, limit) - now(), ::finish)
        }

        for (edge in edges) {
            scope.launch {
                roundTrip(edge.own)?.let {
                    answeredAt[edge.url] = now()
                    remember(network, edge.region, it)
                }
                waiting.remove(edge)
                review()
            }
        }
        return decided
    }

    /** Times the second of two requests, whose connection is open. */
    private suspend fun roundTrip(url: String): Long? {
        if (!transport.isReady(url)) return null
        val began = now()
        return if (transport.isReady(url)) maxOf(now() - began, 1) else null
    }

    private fun recall(network: String?, region: String) = figures?.find { it.network == network && it.region == region && it.age < EXPIRY_MS }

    private fun remember(network: String, region: String, rtt: Long) {
        val others = figures.orEmpty().filter { (it.network != network || it.region != region) && it.age < EXPIRY_MS }
        val next = (listOf(Figure(network, region, rtt)) + others).take(MAX_FIGURES)
        figures = next
        scope.launch { slot.write(mapOf("figures" to next.map { mapOf("network" to it.network, "region" to it.region, "rtt" to it.rtt, "at" to it.at) })) }
    }
}
