// Stands for your own sign-in. With OpenID Connect, give the Phone a ProviderTokens as its token instead.
package org.example.phone

object Account {
    /** The user who is signed in, or null. It must be known without a network. */
    val userId: String? get() = TODO("return the ID that your sign-in has stored")

    /** Returns the user's token, or null if nobody is signed in. [renew] says that the mesh has refused the last. */
    suspend fun token(renew: Boolean): String? = TODO("ask your backend")
}
