// The driver for the scenarios. clients/scenarios/README.md describes its protocol.
package meridian.client.test

import java.io.FileDescriptor
import java.io.FileOutputStream
import java.io.PrintStream
import java.util.Base64
import java.util.concurrent.Executors
import kotlin.system.exitProcess
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.asCoroutineDispatcher
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.launch
import meridian.client.*

private val scope = CoroutineScope(Executors.newSingleThreadExecutor().asCoroutineDispatcher())
private val out = PrintStream(FileOutputStream(FileDescriptor.out), true, "UTF-8")
private val phones = HashMap<String, Phone>()
private val storages = HashMap<String, Storage>()
private val accounts = HashMap<String, Account>()

/** The sign-in of a phone with a passkey, and the command that has [created] it. */
private class Account(val signIn: PasskeySignIn, val created: Fields) {
    private val name = created.required("phone")
    var credential = CompletableDeferred<String>()

    suspend fun ask(options: String): String {
        credential = CompletableDeferred()
        write("phone" to name, "options" to parseJson(options))
        return credential.await()
    }

    /** Makes a new phone, unless one runs. */
    fun enter(who: SignedIn?) = who?.run {
        if (phones[name]?.state?.value?.status !in setOf(PhoneState.Status.ONLINE, PhoneState.Status.OFFLINE)) open(created, who)
        mapOf("user" to user, "device" to device)
    }
}

fun main() {
    System.`in`.bufferedReader().forEachLine { line ->
        val command = checkNotNull(fieldsIn(line))
        scope.launch {
            val answer = try {
                "result" to perform(command).takeIf { it != Unit }
            } catch (e: Exception) {
                "error" to mapOf("code" to ((e as? ApiException)?.code ?: "other"), "message" to e.toString())
            }
            write("id" to command.all["id"], answer)
        }
    }
    exitProcess(0)
}

private fun write(vararg fields: Pair<String, Any?>) = out.println(toJson(fields.toMap()))

private suspend fun perform(c: Fields): Any? {
    if (c.text("do") == "create") return create(c)
    accounts[c.required("phone")]?.run {
        val code = InvitationCode.read(c.text("link").orEmpty())?.code.orEmpty()
        when (c.text("do")) {
            "credential" -> return credential.complete(toJson(c.all["credential"]))
            "invitation" -> return signIn.invitation(code).let { mapOf("user" to it.user, "name" to it.name, "kind" to it.kind) }
            "register" -> return enter(signIn.register(code, ::ask))
            "signIn" -> return enter(signIn.signIn(::ask))
            "restore" -> return enter(signIn.restore())
            "renew" -> return signIn.current.value?.token(true) != null
            "endSignIn" -> return signIn.signOut()
        }
    }
    val phone = phones.getValue(c.required("phone"))
    val users = c.texts("users").takeIf { c.all["users"] != null }
    val hosts = c.texts("hosts").takeIf { c.all["hosts"] != null }
    return when (val verb = c.text("do")) {
        "start" -> phone.start()
        "stop" -> phone.stop()
        "signOut" -> phone.signOut()
        "networkChanged" -> phone.networkChanged()
        "raiseHand" -> phone.raiseHand()
        "endForAll" -> phone.endForAll()
        "setAway" -> phone.setAway(c.flag("away"))
        "call" -> phone.call(c.texts("to"), c.flag("video"), c.text("metadata"))
        "join" -> phone.join(c.required("code"), c.text("name"), c.flag("muted"))
        "joinCall" -> phone.joinCall(c.required("call"), c.all["muted"] as? Boolean)
        "setMuted" -> phone.setMuted(c.flag("muted"))
        "connectionLost" -> phone.connectionLost()
        "prepare" -> phone.prepare()
        "answer" -> phone.answer(c.text("call"))
        "hangUp" -> phone.hangUp(c.text("call"))
        "reconnect" -> json(phone.reconnect())
        "invite" -> phone.invite(c.texts("to"))
        "admit" -> phone.admit(users)
        "lowerHand" -> phone.lowerHand(users)
        "allowUnmute" -> phone.allowUnmute(users)
        "remove" -> phone.remove(users.orEmpty())
        "promote" -> phone.promote(users.orEmpty())
        "mute" -> phone.mute(users, c.flag("keep"))
        "lock" -> phone.lock(c.flag("locked"))
        "registerPush" -> checkNotNull(c.child("address")).let { phone.registerPush(addressIn(it), it.text("where")) }
        "unregisterPush" -> phone.unregisterPush()
        "readPush" -> pushIn(c)?.run {
            mapOf("type" to type, "callId" to callId, "ringId" to ringId, "user" to user, "caller" to caller, "callerName" to callerName, "video" to video)
        }
        "handlePush" -> pushIn(c)?.let { phone.handlePush(it) } ?: PushResult.OVER
        "demoToken" -> phone.api.demoToken(c.required("user"))
        "me" -> phone.api.me().run { mapOf("id" to id, "devices" to devices.map { mapOf("id" to it.id, "service" to it.service) }) }
        "history" -> phone.api.history().calls.map(::json)
        "createLink" -> json(phone.api.createLink(c.text("title"), c.text("call"), hosts = hosts, admission = c.choice<Link.Admission>("admission")))
        "changeLink" -> json(phone.api.changeLink(c.required("link"), hosts, c.choice<Link.Admission>("admission")))
        "editHosts" -> json(phone.api.editHosts(c.required("link"), editIn(c, "edit")!!))
        "editLists" -> listsOf(phone.api.editLists(editIn(c, "contacts"), editIn(c, "blocked")))
        "withdrawLink" -> phone.api.withdrawLink(c.required("link"))
        "checkLink" -> phone.api.checkLink(c.required("code")).run { mapOf("title" to title, "host_name" to hostName, "running" to running) }
        "account" -> phone.api.account().run {
            mapOf(
                "devices" to devices.map { mapOf("id" to it.id, "name" to it.name, "passkey" to it.passkey, "current" to it.current) },
                "passkeys" to passkeys.map { mapOf("id" to it.id) },
            )
        }
        "addDevice" -> mapOf("url" to phone.api.addDevice().url)
        "signOutDevice" -> phone.api.signOutDevice(c.required("device"))
        "removePasskey" -> phone.api.removePasskey(c.required("passkey"))
        "members" -> phone.api.members().users.map { mapOf("user" to it.user, "name" to it.name, "photo" to it.photo) }
        "setUnlisted" -> phone.api.changeSettings(Settings(unlisted = c.flag("unlisted"))).settings.unlisted
        "setPhoto" -> phone.api.setPhoto(Base64.getDecoder().decode(c.required("image"))).photo
        "photo" -> phone.api.photo(c.required("user"))?.take(3)?.map { it.toUByte().toInt() }
        "removePhoto" -> phone.api.removePhoto()
        else -> error("unknown command $verb")
    }
}

private suspend fun create(c: Fields) {
    val urls = c.texts("urls")
    val storage = storages.getOrPut(c.required("storage")) { MemoryStorage() }
    val tokens = ArrayDeque(c.texts("tokens"))
    var hangs = c.flag("tokenHangs")
    val source = c.child("provider")?.let { p ->
        ProviderTokens(urls, storage).apply { signIn(p.required("code"), p.required("redirectUri"), p.required("codeVerifier")) }
    } ?: TokenSource { renew ->
        if (hangs.also { hangs = false }) awaitCancellation()
        if (renew) tokens.removeFirstOrNull()
        tokens.firstOrNull()
    }.takeIf { c.all["tokens"] != null }
    val deviceName = c.text("deviceName") ?: return open(c, source)
    accounts[c.required("phone")] = Account(PasskeySignIn(urls, storage, deviceName = deviceName), c)
}

private fun open(c: Fields, source: TokenSource?) {
    val (name, storage) = c.required("phone") to storages.getValue(c.required("storage"))
    val phone = Phone(c.texts("urls"), storage, source, c.text("user"), region = c.text("region"), encryption = c.choice<EncryptionPolicy>("encryption") ?: EncryptionPolicy.AUTO)
    phones[name] = phone
    scope.launch(start = CoroutineStart.UNDISPATCHED) { phone.state.collect { write("phone" to name, "state" to json(it)) } }
    scope.launch(start = CoroutineStart.UNDISPATCHED) {
        phone.messages.collect { write("phone" to name, "message" to mapOf("type" to ((it as? InboxMessage.OfCall)?.type ?: "presence"))) }
    }
    scope.launch(start = CoroutineStart.UNDISPATCHED) {
        phone.settings.collect { write("phone" to name, "message" to mapOf("type" to "settings", "settings" to listsOf(it))) }
    }
}

private fun editIn(c: Fields, name: String) = c.child(name)?.let { ListEdit(it.texts("add"), it.texts("remove")) }

private fun listsOf(user: User) = mapOf("contacts" to user.settings.contacts, "blocked" to user.settings.blocked)

private fun pushIn(c: Fields): Push? = c.text("payload")?.let { Push.read(it) } ?: c.child("payload")?.let { Push.read(it.all.mapKeys { (name) -> name.toString() }) }

private fun addressIn(f: Fields): PushAddress = when (f.text("service")) {
    "fcm" -> PushAddress.Fcm(f.required("token"))
    "unifiedpush" -> checkNotNull(f.child("keys")).let { PushAddress.UnifiedPush(f.required("endpoint"), it.required("p256dh"), it.required("auth")) }
    "apns" -> PushAddress.Apns(f.text("token"), f.text("voip_token"), f.flag("sandbox"))
    else -> checkNotNull(f.child("keys")).let { PushAddress.WebPush(f.required("endpoint"), it.required("p256dh"), it.required("auth")) }
}

private fun json(state: PhoneState) = with(state) {
    mapOf(
        "status" to status, "user" to user, "call" to call?.let(::json), "waiting" to waiting.map(::json), "joinable" to joinable.map(::json),
        "ended" to ended?.run { mapOf("reason" to reason, "moved" to moved, "record" to record?.let(::json), "error" to error?.let { mapOf("code" to it.code) }) },
    )
}

private fun json(call: CurrentCall) = with(call) {
    mapOf(
        "phase" to phase, "muted" to muted, "to" to to.ifEmpty { null }, "record" to record?.let(::json), "prepare" to prepare?.let(::json), "connection" to connection?.let(::json),
        "encryption" to with(encryption) {
            mapOf(
                "status" to status, "reason" to reason, "users" to users, "code" to code, "newDevices" to newDevices, "sendWith" to sendWith, "plain" to plain,
                "keys" to keys.map { mapOf("index" to it.index, "passphrase" to it.passphrase) },
            )
        },
    )
}

private fun json(link: Link) = with(link) { mapOf("id" to id, "code" to code, "hosts" to hosts, "admission" to admission) }

private fun json(connection: Connection) = mapOf("url" to connection.url, "token" to connection.token)

private fun json(call: Call) = with(call) {
    mapOf(
        "id" to id, "state" to state, "version" to version, "from" to from, "video" to video, "metadata" to metadata, "title" to title, "locked" to locked, "outcome" to outcome,
        "askers" to askers.map { mapOf("user" to it.user, "public_key" to it.publicKey, "sealed" to it.sealed) }.takeIf { it.isNotEmpty() },
        "invitations" to invitations.map {
            mapOf(
                "user" to it.user, "name" to it.name, "state" to it.state, "left_at" to it.leftAt?.toString(), "host" to it.host, "guest" to it.guest,
                "kept_muted" to it.keptMuted, "hand_raised_at" to it.handRaisedAt?.toString(), "leg" to it.leg, "dropped" to it.dropped,
            )
        },
    )
}
