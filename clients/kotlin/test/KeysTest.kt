// HPKE, the format of docs/apps/encryption.md, and what a device does when the mesh withholds or replays keys.
package meridian.client.test

import java.io.File
import java.security.GeneralSecurityException
import java.security.InvalidKeyException
import java.time.Instant
import kotlinx.coroutines.*
import meridian.client.*

fun Suite.keys(vectors: File) {
    test("HPKE: RFC 9180 A.3.3") {
        val from = hex("04a817a0902bf28e036d66add5d544cc3a0457eab150f104285df1e293b5c10eef8651213e43d9cd9086c80b309df22cf37609f58c1127f7607e85f210b2804f73")
        val to = hex("04423e363e1cd54ce7b7573110ac121399acbc9ed815fae03b72ffbd4c18b01836835c5a09513f28fc971b7266cfde2e96afe84bb0f266920e82c4f53b36e1a78d")
        val enc = hex("042224f3ea800f7ec55c03f29fc9865f6ee27004f818fcbdc6dc68932c1e52e15b79e264a98f2c535ef06745f3d308624414153b22c7332bc1e691cb4af4d53454")
        val sender = P256.pair(hex("1120ac99fb1fccc1e8230502d245719d1b217fe20505c7648795139d177f0de9"), from)
        val recipient = P256.pair(hex("d929ab4be2e59f6954d6bedd93e638f02d4046cef21115b00cdda2acb2a4440e"), to)
        val ephemeral = P256.pair(hex("6b8de0873aed0c1b2d09b8c7ed54cbf24fdf1dfc7a47fa501f918810642d7b91"), enc)
        val (info, plain, aad) = listOf("Ode on a Grecian Urn", "Beauty is truth, truth beauty", "Count-0").map { it.toByteArray() }
        val sealed = enc + hex("82ffc8c44760db691a07c5627e5fc2c08e7a86979ee79b494a17cc3405446ac2bdb8f265db4a099ed3289ffe19")
        same(sealed.toHexString(), Hpke.seal(sender, to, info, plain, aad, ephemeral).toHexString())
        same(String(plain), String(Hpke.open(recipient, from, info, sealed, aad)))
        fails<GeneralSecurityException>("another sender") { Hpke.open(recipient, enc, info, sealed, aad) }
        for (n in sealed.indices) {
            fails<GeneralSecurityException>("a change of byte $n") { Hpke.open(recipient, from, info, sealed.copyOf().also { it[n]++ }, aad) }
            fails<GeneralSecurityException>("$n bytes") { Hpke.open(recipient, from, info, sealed.copyOf(n), aad) }
        }
    }
    test("HPKE: only points of the curve are keys (RFC 9180 §7.1.4)") {
        val good = P256.bytesOf(P256.generate().public)
        val y = "66485c780e2f83d72433bd5d84a06bb6541c2af31dae871728bf856a174f93f4"
        same("04" + "00".repeat(32) + y, P256.bytesOf(P256.publicKey(hex("04" + "00".repeat(32) + y))).toHexString())
        val unreduced = hex("04ffffffff00000001000000000000000000000000ffffffffffffffffffffffff$y")
        val wrong = listOf(unreduced, hex("00"), hex("04") + ByteArray(64), good.copyOf(33).also { it[0] = 2 }, good.copyOf().also { it[64]++ })
        for (point in wrong) fails<InvalidKeyException>(point.toHexString()) { P256.publicKey(point) }
    }
    test("the vectors that all libraries share") {
        val all = fieldsIn(vectors.readText())!!
        val pairs = all.children("devices").associate { it.required("user") to pairIn(it.child("jwk")!!) }
        fun keyIn(f: Fields) = FrameKey(f.long("index")!!.toInt(), f.required("passphrase"))
        for (v in all.children("calls").also { check(it.isNotEmpty()) }) {
            val call = callIn(v.child("call")!!)
            val (roster, epoch, maker) = Triple(Roster(call), v.long("epoch")!!, pairs.getValue(v.required("by")))
            val (info, from) = roster.info(call.id, epoch) to DeviceKey(maker).publicKey
            same(listOf("roster", "digest", "code", "info").map(v::text), listOf(roster.text, base64Url(roster.digest), roster.code, base64Url(info)))
            for (s in v.children("sealed").also { same(roster.members.size, it.size) }) {
                val (device, sealed) = DeviceKey(pairs.getValue(s.required("user"))) to s.required("sealed")
                val secret = Secret(keyIn(v.child("key")!!), s.child("previous")?.let(::keyIn))
                same(secret, device.open(sealed, from, info, epoch))
                same(secret, device.open(DeviceKey(maker).seal(secret, device.publicKey, info), from, info, epoch))
                val ephemeral = P256.pair(fromBase64Url(s.required("ephemeral_private_key")), fromBase64Url(sealed).copyOf(P256.POINT_BYTES))
                same(sealed, base64Url(Hpke.seal(maker, fromBase64Url(device.publicKey), info, fromBase64Url(s.required("plain")), ephemeral = ephemeral)))
            }
        }
    }

    val devices = listOf("alice", "bob", "carol", "dave").associateWith { DeviceKey(P256.generate()) }
    fun callOf(vararg users: String) = Call(
        "c", Call.State.ACTIVE,
        invitations = users.mapIndexed { n, user -> Invitation(user, Invitation.State.ACCEPTED, decidedAt = Instant.ofEpochSecond(n + 0L), publicKey = devices.getValue(user).publicKey) },
    )
    fun Call.keyed(epoch: Long, key: FrameKey = randomKey(epoch)) =
        copy(key = Call.SealedKey(epoch, "alice", devices.getValue("alice").seal(Secret(key), devices.getValue("bob").publicKey, Roster(this).info(id, epoch))))

    /** Runs a test on the device of bob, whose own keys the mesh drops. */
    fun ofBob(name: String, body: suspend (CallEncryption) -> Unit) = virtual(name) { time ->
        val identity = Identity("d", devices["bob"], KnownDevices(Slot(MemoryStorage(), "known")), false, time)
        val encryption = CallEncryption(callOf(), "bob", identity, CoroutineScope(time), {}, {})
        encryption.update(callOf("alice", "bob", "carol").keyed(1))
        delay(1)
        same(Encryption.Status.ON, encryption.state.status)
        body(encryption)
    }
    ofBob("encryption: a new key decrypts at once, and is sent with after 500 ms") { bob ->
        bob.update(callOf("alice", "bob").keyed(2))
        delay(499)
        same(listOf(Encryption.Status.PENDING, listOf(1, 2), 1), with(bob.state) { listOf(status, keys.map { it.index }, sendWith) })
        delay(2)
        same(Encryption.Status.ON to 2, bob.state.status to bob.state.sendWith)
    }
    ofBob("encryption: without a new key, it stops using the one that somebody who has left knows") { bob ->
        val old = bob.state.keys.single()
        bob.update(callOf("alice", "bob"))
        delay(5000)
        bob.update(callOf("alice", "bob", "dave"))
        delay(2999)
        same(Encryption.Status.PENDING, bob.state.status)
        delay(2)
        same(Encryption.Status.BROKEN to Encryption.Reason.NO_KEY, bob.state.status to bob.state.reason)
        check(bob.state.keys.single { it.index == bob.state.sendWith }.passphrase != old.passphrase && !bob.state.plain)
    }
    ofBob("encryption: an old epoch is not taken, and a key for another roster is a replaced one") { bob ->
        val before = bob.state
        bob.update(callOf("alice", "bob", "carol").keyed(1))
        delay(600)
        same(before, bob.state)
        bob.update(callOf("alice", "bob", "carol").copy(key = callOf("alice", "bob", "dave").keyed(2).key))
        delay(1)
        same(before.copy(status = Encryption.Status.BROKEN, reason = Encryption.Reason.REPLACED), bob.state)
    }
    ofBob("encryption: it tells three seconds before it sends unencrypted, also for an outsider of an unknown kind") { bob ->
        bob.update(callOf("alice", "bob", "carol").copy(outsiders = listOf(Call.Outsider.UNKNOWN)))
        delay(2999)
        same(Encryption.Status.OFF to false, bob.state.status to bob.state.plain)
        delay(2)
        same(true, bob.state.plain)
    }

    virtual("an early key is used at once, and the lock stays off until the switch") { time ->
        val node = RingingNode(time)
        val early = checkNotNull(node.ask())
        delay(10_000)
        same(listOf(Encryption.Status.PENDING, early.key, 2L), listOf(node.alice.state.status, node.alice.sendsWith, node.call.key?.epoch))
        val both = listOf(node.alice, node.answer(early))
        delay(199)
        for (d in both) same(early.key, d.state.keys.last())
        delay(2)
        for (d in both) same(3, d.state.keys.last().index)
        delay(298)
        for (d in both) same(Encryption.Status.PENDING to early.key, d.state.status to d.sendsWith)
        delay(2)
        for (d in both) same(Encryption.Status.ON to node.alice.state.keys.last(), d.state.status to d.sendsWith)
    }
    virtual("an early key is not given to an unknown device of a known user") { time ->
        val node = RingingNode(time)
        node.caller.known.meet(callOf("bob").invitations)
        same(null, node.ask())
        same(Encryption.Status.ON to null, node.alice.state.status to node.call.askers.single().sealed)
    }
    virtual("an early key is replaced on both sides if no key for the roster comes") { time ->
        val node = RingingNode(time)
        val early = checkNotNull(node.ask())
        node.drops = true
        val both = listOf(node.alice, node.answer(early))
        delay(8100)
        for (d in both) {
            same(Encryption.Reason.NO_KEY, d.state.reason)
            check(d.sendsWith.passphrase != early.key.passphrase)
        }
    }
}

private val CallEncryption.sendsWith: FrameKey get() = state.keys.single { it.index == state.sendWith }

/** A node with a call from alice that rings for bob. */
private class RingingNode(private val time: VirtualTime) {
    val caller = identity()
    private val callee = identity()
    private val first = member("alice", caller, 0)
    var call = Call("c", Call.State.RINGING, invitations = listOf(first, Invitation("bob", Invitation.State.RINGING)))

    /** The node takes no more keys. */
    var drops = false
    private var sealed = emptyMap<String, String>()
    private val devices = LinkedHashMap<String, CallEncryption>()
    val alice: CallEncryption = enter("alice", caller, null)

    /** Returns the early key that the device of bob gets. */
    suspend fun ask(): EarlyKey? {
        tell(call)
        delay(1)
        tell(call.copy(askers = listOf(Call.Asker("bob", callee.key!!.publicKey))))
        delay(1)
        return callee.openEarly(call)
    }

    fun answer(early: EarlyKey): CallEncryption {
        call = call.copy(state = Call.State.ACTIVE, askers = emptyList(), invitations = listOf(first, member("bob", callee, 1)))
        return enter("bob", callee, early).also { tell(call) }
    }

    private fun identity(): Identity = Identity("d", DeviceKey(P256.generate()), KnownDevices(Slot(MemoryStorage(), "known")), false, time)

    private fun member(user: String, who: Identity, second: Long): Invitation =
        Invitation(user, Invitation.State.ACCEPTED, decidedAt = Instant.ofEpochSecond(second), publicKey = who.key?.publicKey)

    private fun enter(user: String, who: Identity, early: EarlyKey?): CallEncryption =
        CallEncryption(call, user, who, CoroutineScope(time), { put(user, Fields(it)) }, {}, early).also { devices[user] = it }

    private fun put(maker: String, body: Fields) {
        if (drops) return
        sealed = body.children("sealed").associate { it.required("user") to it.required("sealed") }
        val offers = body.children("askers").associate { it.required("public_key") to it.required("sealed") }
        tell(call.copy(key = Call.SealedKey(body.long("epoch")!!, maker), askers = call.askers.map { it.copy(sealed = offers[it.publicKey]) }))
    }

    private fun tell(next: Call) {
        call = next
        for ((user, device) in devices) device.update(next.copy(key = next.key?.copy(sealed = sealed[user])))
    }
}
