// A Phone in virtual time, on a transport that plays the mesh.
package meridian.client.test

import java.io.File
import java.io.IOException
import java.nio.file.Files
import java.nio.file.attribute.PosixFilePermissions
import kotlinx.coroutines.*
import kotlinx.coroutines.channels.Channel
import kotlinx.coroutines.flow.first
import meridian.client.*

private class FakeSocket(val url: String) : WebSocket {
    val incoming = Channel<String>(Channel.UNLIMITED)
    val sent = ArrayList<String>()
    var silent = false
    var closed = false

    override fun send(text: String) {
        sent.add(text)
        if ("ping" in text && !silent) incoming.trySend("""{"type":"pong"}""")
    }

    override suspend fun receive() = incoming.receive()

    override fun close() {
        closed = true
    }
}

/** [route] answers first, and returns null for the usual answer. */
private class FakeMesh(val route: suspend (HttpRequest) -> HttpResponse? = { null }) : Transport {
    val requests = ArrayList<HttpRequest>()
    val sockets = ArrayList<FakeSocket>()
    var offline = false

    override suspend fun exchange(request: HttpRequest): HttpResponse {
        if (offline) throw IOException()
        requests.add(request)
        return route(request) ?: HttpResponse(200, "{}")
    }

    override suspend fun openWebSocket(url: String, headers: Map<String, String>) = if (offline) throw IOException() else FakeSocket(url).also(sockets::add)

    fun phone(time: VirtualTime, storage: Storage = MemoryStorage(), keys: DeviceKeys? = null, token: TokenSource = TokenSource { "t" }) =
        Phone(listOf("http://a", "ws://b/"), storage, token, "bob", keys = keys, transport = this, dispatcher = time)

    fun posts() = requests.filter { it.method == "POST" }
}

private const val OUTGOING = """{"id":"c","state":"ringing","server_url":"ws://a","participant_token":"secret","invitations":[{"user":"bob","state":"accepted"}]}"""
private const val RING = """{"type":"ring","id":"e","rings_for_ms":30000,"call":{"id":"c","state":"ringing","invitations":[{"user":"bob","state":"ringing","rings_until":"1999-01-01T00:00:00Z"}]}}"""

private suspend fun Phone.online() = apply {
    start()
    state.first { it.status == PhoneState.Status.ONLINE }
    delay(1)
}

fun Suite.phones(scratch: File) {
    virtual("phone: an inbox that goes silent is replaced, and a stopped phone leaves nothing running") { time ->
        val mesh = FakeMesh()
        val phone = mesh.phone(time).online()
        delay(100_000)
        mesh.sockets.single().silent = true
        delay(25_500)
        same(listOf(true, false), mesh.sockets.map { it.closed })
        phone.stop()
        delay(1)
        check(mesh.sockets.all { it.closed } && time.isIdle)
    }
    virtual("phone: a ring that comes twice is passed on once, and ends by the mesh's duration when the mesh is gone") { time ->
        val mesh = FakeMesh()
        val phone = mesh.phone(time).online()
        var messages = 0
        val collector = launch(start = CoroutineStart.UNDISPATCHED) { phone.messages.collect { messages++ } }
        val began = time.now
        mesh.offline = true
        with(mesh.sockets.single()) {
            for (text in listOf("not JSON", """{"type":"ring","call":{}}""", RING, RING)) incoming.send(text)
            incoming.close(IOException())
        }
        phone.state.first { it.call?.phase == Phase.INCOMING }
        same(EndReason.MISSED, phone.state.first { it.call == null }.ended?.reason)
        same(Triple(32_000L, 1, 2), Triple(time.now - began, messages, mesh.sockets.single().sent.count { "ack" in it }))
        collector.cancel()
    }
    virtual("phone: cancelling call() leaves the call that the mesh names afterwards") { time ->
        val mesh = FakeMesh { if (it.url.endsWith("/v1/calls")) HttpResponse(201, OUTGOING).also { delay(1000) } else HttpResponse(200, OUTGOING).takeIf { _ -> it.method == "POST" } }
        val phone = mesh.phone(time).online()
        same(null, withTimeoutOrNull(500) { phone.call(listOf("alice")) })
        delay(1)
        same(null to EndReason.LEFT, with(phone.state.value) { call to ended?.reason })
        delay(1000)
        same(listOf("http://a/v1/calls", "http://a/v1/calls/c/leave"), mesh.posts().map { it.url })
    }
    virtual("phone: a hotel's page and silence are no answers, the next node gets the same key, and the state shows no token") { time ->
        for (trouble in listOf<suspend () -> HttpResponse>({ HttpResponse(200, "<html>") }, { HttpResponse(200, "{}") }, { awaitCancellation() })) {
            val mesh = FakeMesh { if (it.method != "POST") null else if ("//a" in it.url) trouble() else HttpResponse(201, OUTGOING) }
            val phone = mesh.phone(time).online()
            phone.call(listOf("alice"))
            same(Phase.OUTGOING, phone.state.value.call?.phase)
            same(listOf(2), mesh.posts().groupBy { it.headers.getValue("Idempotency-Key") }.values.map { it.size })
            check("secret" !in phone.state.value.toString())
        }
    }
    virtual("phone: a request that another node is still executing is repeated") { time ->
        val mesh = FakeMesh {
            if (it.method != "POST") null else if (time.now < 1200) HttpResponse(409, """{"code":"in_progress","error":"wait"}""") else HttpResponse(201, OUTGOING)
        }
        mesh.phone(time).call(listOf("alice"))
        same(listOf(4), mesh.posts().groupBy { it.url to it.headers }.values.map { it.size })
    }
    virtual("phone: a guest whose inbox is closed with its meeting can join the next") { time ->
        val waiting = """{"id":"c","state":"active","guest":"g","guest_token":"t","invitations":[{"user":"g","state":"waiting"}]}"""
        val mesh = FakeMesh { if ("/meeting/join" in it.url || "/calls/c" in it.url) HttpResponse(200, waiting) else null }
        val phone = Phone(listOf("http://a"), MemoryStorage(), transport = mesh, dispatcher = time)
        repeat(2) {
            phone.join("code", "Zoë")
            delay(1)
            same(Phase.WAITING, phone.state.value.call?.phase)
            mesh.sockets.last().incoming.close(WebSocketClosedException(4403))
            delay(1)
            same(PhoneState.Status.STOPPED to EndReason.ENDED, with(phone.state.value) { status to ended?.reason })
        }
        same(listOf(null, null), mesh.posts().map { it.headers["Authorization"] })
    }
    virtual("phone: requests share one renewal of the token, which a cancelled one does not end") { time ->
        val mesh = FakeMesh { if (it.headers["Authorization"] == "Bearer old") HttpResponse(401, """{"code":"unauthorized","error":"expired"}""") else null }
        var renewals = 0
        val phone = mesh.phone(time) { renew ->
            if (renew) renewals++
            delay(1000)
            if (renew) "new" else "old"
        }
        val requests = List(5) { async { phone.api.links() } }
        delay(1500)
        requests[0].cancel()
        requests.drop(1).awaitAll()
        same(1, renewals)
    }
    virtual("phone: a token source that fails or times out is asked again, and a broken storage harms nothing") { time ->
        var asked = 0
        val storage = object : Storage {
            override suspend fun get(name: String) = if ("key" in name) """{"d":"!","x":1}""" else throw IOException()
            override suspend fun set(name: String, value: String?) = throw IllegalStateException()
        }
        FakeMesh().phone(time, storage) { if (++asked == 1) error("no network") else if (asked == 2) withTimeout(1) { awaitCancellation() } else "t" }.online()
        same(3, asked)
    }
    virtual("phone: the app's key is used, stays out of the storage, and is deleted at sign-out") { time ->
        val pairs = mutableMapOf("bob" to P256.generate())
        val keys = object : DeviceKeys {
            override suspend fun load(user: String) = pairs.getValue(user)
            override suspend fun delete(user: String) {
                pairs.remove(user)
            }
        }
        val (mesh, storage) = FakeMesh { if (it.method == "POST") HttpResponse(201, OUTGOING) else null } to MemoryStorage()
        val phone = mesh.phone(time, storage, keys)
        phone.call(listOf("alice"))
        same(DeviceKey(pairs.getValue("bob")).publicKey, fieldsIn(mesh.posts()[0].body!!)?.text("public_key"))
        same(null, storage.get("meridian.user.bob.key"))
        phone.signOut()
        same(0 to PhoneState.Status.SIGNED_OUT, pairs.size to phone.state.value.status)
    }
    virtual("edges: a silent edge costs 150 ms, and a better one that answers in that time wins") { time ->
        for ((first, want) in listOf(100L to ("ws://a" to 100L), 60_000L to ("ws://b" to 160L))) {
            val began = time.now
            val mesh = FakeMesh { request -> null.also { delay(if ("//a" in request.url) first else 10) } }
            same(want, mesh.firstReady(listOf("ws://a", "ws://b")) to time.now - began)
        }
        same("ws://d", FakeMesh { if ("//d" in it.url) null else HttpResponse(503, "") }.firstReady("abcd".map { "ws://$it" }))
    }
    virtual("edges: the nearest wins without waiting for a dead one, and the next start does not measure") { time ->
        val rtts = mapOf("far" to 200L, "near" to 30L, "dead" to 60_000L)
        val mesh = FakeMesh { request -> null.also { delay(rtts.getValue(request.url.split('/')[2])) } }
        val list = EdgeList(rtts.keys.map { Edge("ws://$it", region = it, probe = true) }, "network")
        val slot = Slot(MemoryStorage(), "edges")
        for (takes in listOf(210L, 0L)) {
            val (probe, began) = Probe(mesh, slot, CoroutineScope(time)) { time.now } to time.now
            probe.measure(list)
            same(listOf(takes, "near", 30L), probe.order(list)[0].let { listOf(time.now - began, it.region, it.rttMs) })
            same("far", probe.order(list.copy(network = "another"))[0].region)
            delay(5000)
        }
    }
    test("a wrong URL is refused with the way out") {
        for (urls in listOf(emptyList(), listOf("call.example.org"), listOf("https://a", "ftp://b"), listOf("https://"))) {
            check("write it as" in fails<IllegalArgumentException>(urls) { Phone(urls, MemoryStorage()) }.message!!)
        }
    }
    test("FileStorage keeps any name in a file that only its owner reads") {
        val (folder, name) = File(scratch, "storage") to "../" + "é".repeat(255)
        FileStorage(folder).apply { set(name, "1") }.set(name, "😀")
        same("😀", FileStorage(folder).get(name))
        same("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(folder.listFiles()!!.single().toPath())))
        FileStorage(folder).set(name, null)
        same(null, FileStorage(folder).get(name))
    }
}
