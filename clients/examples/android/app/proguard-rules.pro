# CallKeys reads this field by reflection.
-keepclassmembers class io.livekit.android.e2ee.E2EEManager { *** frameCryptors; }
