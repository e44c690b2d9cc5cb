// Merge this into the app's build file. LiveKit's SDK needs JitPack among the repositories.
android {
    namespace = "org.example.phone"
    defaultConfig { minSdk = 26 }
}

dependencies {
    implementation("io.github.meridian-sfu:meridian-client:0.1.0")
    implementation("io.livekit:livekit-android:2.27.0")
    implementation("androidx.core:core-ktx:1.13.1")
    implementation("androidx.activity:activity-ktx:1.9.3")
    implementation("androidx.lifecycle:lifecycle-process:2.8.7")
    implementation("androidx.lifecycle:lifecycle-runtime-ktx:2.8.7")
    implementation("org.unifiedpush.android:connector:3.3.5")
    implementation("com.google.firebase:firebase-messaging") // its version comes from the BoM of Firebase's setup
}
