// The Phone belongs to the Application, because a push starts the process without an activity.
package org.example.phone

import android.app.Application
import android.content.Context
import android.content.pm.PackageManager
import android.net.ConnectivityManager
import android.net.Network
import android.widget.Toast
import androidx.lifecycle.DefaultLifecycleObserver
import androidx.lifecycle.LifecycleOwner
import androidx.lifecycle.ProcessLifecycleOwner
import io.livekit.android.room.Room
import java.io.File
import kotlinx.coroutines.MainScope
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.collectLatest
import kotlinx.coroutines.flow.distinctUntilChangedBy
import kotlinx.coroutines.flow.mapNotNull
import kotlinx.coroutines.launch
import meridian.client.ApiException
import meridian.client.FileStorage
import meridian.client.Phone

val Context.app get() = applicationContext as App

fun Context.granted(permission: String) = checkSelfPermission(permission) == PackageManager.PERMISSION_GRANTED

class App : Application() {
    val scope = MainScope()
    lateinit var phone: Phone
    var systemCall: SystemCall? = null
    val currentRoom = MutableStateFlow<Room?>(null)
    val cameraOn = MutableStateFlow(false) // the user's choice; outlives a rejoin
    val serviceRuns = MutableStateFlow(false)
    val calls get() = phone.state.mapNotNull { it.call }

    override fun onCreate() {
        super.onCreate()
        Account.userId?.let(::signedIn)
    }

    /** Call it also after the first sign-in. */
    fun signedIn(user: String) {
        phone = Phone(
            listOf("https://call.example.org"),
            FileStorage(File(noBackupFilesDir, "meridian")),
            token = { renew -> Account.token(renew) },
            user = user
        )
        act { start() }
        registerFcm()
        scope.launch {
            // Each end is a new object, so this runs once for each call, and is cancelled when the call is over.
            phone.state.distinctUntilChangedBy { it.ended to (it.call != null) }
                .collectLatest { state -> state.call?.let { runCall(it) } }
        }
        val connectivity = getSystemService(ConnectivityManager::class.java)
        connectivity.registerDefaultNetworkCallback(object : ConnectivityManager.NetworkCallback() {
            override fun onAvailable(network: Network) = phone.networkChanged()
        })
        phone.setAway(true)
        ProcessLifecycleOwner.get().lifecycle.addObserver(object : DefaultLifecycleObserver {
            override fun onStart(owner: LifecycleOwner) = phone.setAway(false)
            override fun onStop(owner: LifecycleOwner) = phone.setAway(true)
        })
    }

    fun act(action: suspend Phone.() -> Unit) {
        if (::phone.isInitialized) scope.launch {
            try {
                phone.action()
            } catch (e: ApiException) {
                Toast.makeText(this@App, "${e.message}: ${e.hint}", Toast.LENGTH_LONG).show()
            }
        }
    }
}
