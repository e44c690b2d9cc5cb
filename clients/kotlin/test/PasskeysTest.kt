// A sign-in with a passkey in virtual time, against nodes that rotate refresh tokens as the real ones do.
package meridian.client.test

import java.io.IOException
import kotlinx.coroutines.*
import kotlinx.coroutines.channels.Channel
import meridian.client.*

private val URLS = listOf("http://a", "http://b")

private fun refusal(status: Int, code: String) = HttpResponse(status, toJson(mapOf("code" to code, "error" to code)))

/** A storage that can be full or locked, and whose tokens can grow old. */
private class Disk : Storage {
    val items = HashMap<String, String>()
    var full = false
    var locked = false

    override suspend fun get(name: String) = if (locked) throw IOException() else items[name]

    override suspend fun set(name: String, value: String?) {
        if (value == null) items.remove(name) else items[name] = if (full) throw IOException() else value
    }

    fun age(hours: Int) {
        val kept = checkNotNull(fieldsIn(items.getValue("meridian.signin")))
        items["meridian.signin"] = toJson(kept.all + ("at" to checkNotNull(kept.long("at")) - hours * 3_600_000L))
    }
}

/** The nodes take a used refresh token only with the same key, as real ones do after 30 s. */
private class World(val time: VirtualTime) : Transport {
    val disk = Disk()
    val signIn = newRun()
    lateinit var ada: SignedIn
    var user = "ada"
    var proof = Fields(emptyMap<String, Any>())
    var generation = 0
    var refreshes = 0
    var key: String? = null
    var ended = false
    var expired = ""
    val lines = ArrayList<String>()
    val inboxes = ArrayList<Pair<String, Channel<String>>>()

    /** Stands between the device and the nodes. */
    var network: suspend (HttpRequest, () -> HttpResponse) -> HttpResponse = { _, answer -> answer() }

    fun newRun() = PasskeySignIn(URLS, disk, deviceName = "Phone", transport = this, dispatcher = time)

    suspend fun restarted() = checkNotNull(newRun().restore())

    suspend fun phone() = Phone(URLS, disk, ada, encryption = EncryptionPolicy.OFF, transport = this, dispatcher = time).apply {
        start()
        delay(1)
    }

    override suspend fun exchange(request: HttpRequest): HttpResponse {
        lines.add("${request.method} ${request.url}")
        return network(request) { answer(request) }
    }

    override suspend fun openWebSocket(url: String, headers: Map<String, String>) = object : WebSocket {
        val incoming = Channel<String>(Channel.UNLIMITED).also { inboxes.add("$url ${headers["Authorization"]}" to it) }

        override fun send(text: String) {
            incoming.trySend("""{"type":"pong"}""")
        }

        override suspend fun receive() = incoming.receive()

        override fun close() {}
    }

    private fun answer(request: HttpRequest): HttpResponse {
        val body = checkNotNull(fieldsIn(request.body ?: "{}"))
        when (request.url.substringAfterLast('/')) {
            "invitation", "challenge" -> return HttpResponse(200, """{"options":{"challenge":"c"}}""")
            "register", "passkey" -> {
                proof = body
                generation += 100
            }
            "refresh" -> {
                val (sent, sentKey) = body.required("refresh_token").toInt() to request.headers["Idempotency-Key"]
                refreshes++
                if (sent == generation) key = sentKey.also { generation++ } else if (sent + 1 != generation || sentKey == null || sentKey != key) ended = true
            }
            else -> if (request.headers["Authorization"] == "Bearer $expired") return refusal(401, "unauthorized")
        }
        if (ended) return refusal(403, "signed_out")
        val tokens = mapOf("token" to "access$generation", "expires_in" to 12 * 3600, "refresh_token" to "$generation", "user" to user, "device" to proof.text("device"))
        return HttpResponse(200, toJson(tokens + ("id" to user)))
    }
}

private fun Suite.registered(name: String, body: suspend World.(CoroutineScope) -> Unit) = virtual("passkeys: $name") { time ->
    val world = World(time)
    world.ada = world.signIn.register("code") { """{"for":$it}""" }
    world.body(this)
}

fun Suite.passkeys() {
    test("passkeys: the link of an invitation is read") {
        same("ab.c-_d" to "acme", InvitationCode.read("https://a/?project=acme#invite=ab.c-_d\n")?.run { code to project })
        same(listOf(null, null), listOf("https://a/?invite=ab", "https://a/#invite=").map(InvitationCode::read))
    }
    registered("the installation keeps its ID, and a phone takes no other") {
        same("""{"code":"code","credential":{"for":{"challenge":"c"}},"device":"${ada.device}","device_name":"Phone"}""", toJson(proof.all))
        phone().stop()
        same("ws://a/v1/inbox?device=${ada.device} Bearer access100", inboxes.single().first)
        same(true to "DELETE http://a/v1/devices/${ada.device}?lost=true", signIn.signOut() to lines.last())
        same(null, newRun().restore())
        same(ada.device, newRun().signIn { "{}" }.device)
        fails<IllegalArgumentException> { Phone(URLS, disk, ada, device = "other") }
    }
    registered("a phone gets no token of a user who signs in later") {
        user = "bob"
        newRun().signIn { "{}" }
        same(null to null, ada.token(false) to ada.token(true))
    }
    registered("half the lifetime renews in the background, and all of it first") {
        for ((hours, token) in listOf(5 to "access100", 2 to "access100", 0 to "access101", 720 to "access102", -720 to "access103")) {
            disk.age(hours)
            same(token, restarted().token(false))
            delay(1)
        }
    }
    registered("an open inbox renews without a request") {
        val phone = phone()
        disk.age(7)
        signIn.restore()
        delay(21_000)
        same(1, refreshes)
        phone.stop()
    }
    registered("a lost answer is repeated after a restart") {
        network = { _, answer -> answer().let { throw IOException() } }
        same(ErrorCode.UNREACHABLE, fails<ApiException> { ada.token(true) }.code)
        network = { _, answer -> answer() }
        same("access101", restarted().token(true))
    }
    registered("a failure keeps the access token, and is not repeated at once") {
        disk.age(13)
        for ((status, code) in listOf(429 to "too_many", 500 to "internal", 503 to "database_away", 200 to "of a proxy")) {
            network = { _, _ -> refusal(status, code) }
            lines.clear()
            val run = restarted()
            same(Triple("access100", "access100", 1), Triple(run.token(false), run.token(false), lines.count { "//a/" in it }))
        }
    }
    registered("a node that the phone has learned of renews") {
        disk.items["meridian.nodes"] = toJson(mapOf("urls" to URLS, "nodes" to listOf("http://c")))
        network = { request, answer -> if ("//c/" in request.url) answer() else throw IOException() }
        same("access101", ada.token(true))
    }
    registered("a 401 and the close code 4401 renew once for each token") { scope ->
        val phone = phone()
        expired = "access100"
        List(3) { scope.async { phone.api.me() } }.awaitAll()
        inboxes[0].second.close(WebSocketClosedException(4401))
        delay(1000)
        same(1 to true, refreshes to inboxes[1].first.endsWith("access101"))
        phone.stop()
    }
    registered("a slow process does not bring back a used token") { scope ->
        network = { _, answer -> answer().also { if (refreshes == 1) delay(1000) } }
        val slow = scope.async { restarted().token(true) }
        delay(1)
        same("access101" to "access102", ada.token(true) to ada.token(true))
        same("access102" to "access103", slow.await() to ada.token(true))
    }
    registered("a full or a locked storage signs nobody out") {
        disk.full = true
        same("access101" to "access101", ada.token(true) to ada.token(true))
        disk.locked = true
        same("access101", ada.token(false))
        check(fails<ApiException> { newRun().restore() }.isTemporary)
        disk.full = false
        disk.locked = false
        same("access101", restarted().token(true))
    }
    for (how in listOf("a renewal", "a request", "the inbox", "an inbox with an earlier token")) registered("$how tells of a sign-out") {
        val phone = phone()
        if ("earlier" in how) ada.token(true)
        ended = how != "the inbox"
        when (how) {
            "a renewal" -> ada.token(true)
            "a request" -> fails<ApiException> { phone.api.me() }
            else -> inboxes[0].second.close(WebSocketClosedException(4403))
        }
        delay(1)
        same(null to null, signIn.current.value to disk.items["meridian.signin"])
        phone.stop()
    }
    registered("a sign-out without a network deletes the tokens") {
        network = { _, _ -> throw IOException() }
        same(false to setOf("meridian.device"), signIn.signOut() to disk.items.keys)
    }
}
