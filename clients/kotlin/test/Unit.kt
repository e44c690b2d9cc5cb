// Runs the unit tests: unit JAR VECTORS SCRATCH PATTERN. The script test/unit gives the arguments.
package meridian.client.test

import java.io.File
import java.util.PriorityQueue
import java.util.zip.ZipFile
import kotlin.coroutines.CoroutineContext
import kotlin.system.exitProcess
import kotlinx.coroutines.*

class Suite(private val pattern: Regex) {
    var failed = 0
    var passed = 0

    /** Only a hang reaches the time limit. */
    fun test(name: String, body: suspend CoroutineScope.() -> Unit) {
        if (!pattern.containsMatchIn(name)) return
        try {
            runBlocking { withTimeout(300_000, body) }
            passed++
        } catch (e: Throwable) {
            failed++
            println("FAIL $name\n${e.stackTraceToString()}")
        }
    }

    /** Runs a test in virtual time, of which it may take an hour. */
    fun virtual(name: String, body: suspend CoroutineScope.(VirtualTime) -> Unit) = test(name) {
        val time = VirtualTime()
        val result = CoroutineScope(time).async { body(time) }
        while (!result.isCompleted) check(time.step() && time.now < 3_600_000) { "the test hangs" }
        result.await()
    }
}

/** A dispatcher whose clock jumps to the next timer when it has no other work. */
@OptIn(InternalCoroutinesApi::class)
class VirtualTime : CoroutineDispatcher(), Delay {
    private class Task(val at: Long, val number: Long, val block: Runnable)

    private val tasks = PriorityQueue(compareBy<Task>({ it.at }, { it.number }))
    private var count = 0L
    var now = 0L

    fun step(): Boolean {
        val task = tasks.poll() ?: return false
        now = task.at
        task.block.run()
        return true
    }

    override fun dispatch(context: CoroutineContext, block: Runnable) {
        invokeOnTimeout(0, block, context)
    }

    override fun scheduleResumeAfterDelay(timeMillis: Long, continuation: CancellableContinuation<Unit>) {
        val timer = invokeOnTimeout(timeMillis, { continuation.resumeWith(Result.success(Unit)) }, continuation.context)
        continuation.invokeOnCancellation { timer.dispose() }
    }

    override fun invokeOnTimeout(timeMillis: Long, block: Runnable, context: CoroutineContext): DisposableHandle {
        val task = Task(now + timeMillis, count++, block).also(tasks::add)
        return DisposableHandle { tasks.remove(task) }
    }

    val isIdle get() = tasks.isEmpty()
}

fun same(want: Any?, got: Any?) = check(want == got) { "want $want, got $got" }

inline fun <reified E : Throwable> fails(what: Any? = "it", block: () -> Any?): E {
    val error = runCatching(block).exceptionOrNull()
    return error as? E ?: throw AssertionError("$what does not throw ${E::class.java.simpleName}", error)
}

fun hex(text: String) = text.replace(" ", "").hexToByteArray()

fun main(args: Array<String>) {
    val suite = Suite(Regex(args[3]))
    Thread.setDefaultUncaughtExceptionHandler { _, e ->
        suite.failed++
        println("FAIL an exception would have ended an app\n${e.stackTraceToString()}")
    }
    suite.test("the jar needs only packages that Android has from API 26") {
        // The compiler has allowed only the API of Java 8. D8 replaces the uses of java.lang.invoke.
        val android = Regex("java/(io|lang(/invoke|/annotation)?|net|math|nio(/charset|/file(/attribute)?)?|security(/interfaces|/spec)?|time(/format|/temporal)?|util(/concurrent(/atomic)?|/function)?)|javax/(crypto(/spec)?|net/ssl)")
        val used = ZipFile(args[0]).use { jar ->
            jar.entries().toList().filter { it.name.endsWith(".class") }.flatMap { entry ->
                val bytes = jar.getInputStream(entry).readBytes()
                same(52, bytes[7].toInt())
                Regex("(?<![a-z]/)((?:javax?|sun|jdk|org/(?!jetbrains)[a-z]+)(?:/[a-z0-9]+)*)/[A-Z]").findAll(String(bytes, Charsets.ISO_8859_1)).map { it.groupValues[1] }.toList()
            }.toSet()
        }
        check("javax/net/ssl" in used)
        same(emptyList<String>(), used.filterNot(android::matches))
    }
    suite.parsers()
    suite.network(File(args[2]))
    suite.keys(File(args[1]))
    suite.phones(File(args[2]))
    suite.passkeys()
    println("${suite.passed} tests passed, ${suite.failed} failed")
    exitProcess(if (suite.failed == 0 && suite.passed > 0) 0 else 1)
}
