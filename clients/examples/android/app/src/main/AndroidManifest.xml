<?xml version="1.0" encoding="utf-8"?>
<!-- Merge this into the app's manifest. -->
<manifest xmlns:android="http://schemas.android.com/apk/res/android">
    <!-- LiveKit's SDK declares the permissions for the network, the microphone and the camera. -->
    <uses-permission android:name="android.permission.MANAGE_OWN_CALLS" />
    <uses-permission android:name="android.permission.MODIFY_AUDIO_SETTINGS" />
    <uses-permission android:name="android.permission.POST_NOTIFICATIONS" />
    <uses-permission android:name="android.permission.USE_FULL_SCREEN_INTENT" />
    <uses-permission android:name="android.permission.FOREGROUND_SERVICE" />
    <uses-permission android:name="android.permission.FOREGROUND_SERVICE_PHONE_CALL" />
    <uses-permission android:name="android.permission.FOREGROUND_SERVICE_MICROPHONE" />
    <uses-permission android:name="android.permission.FOREGROUND_SERVICE_CAMERA" />

    <application android:name=".App">
        <activity android:name=".CallActivity"
            android:exported="false"
            android:launchMode="singleTop"
            android:showWhenLocked="true"
            android:turnScreenOn="true" />
        <receiver android:name=".HangUp" android:exported="false" />
        <service android:name=".OngoingCall"
            android:exported="false"
            android:foregroundServiceType="phoneCall|microphone|camera" />
        <service android:name=".Connections"
            android:exported="true"
            android:permission="android.permission.BIND_TELECOM_CONNECTION_SERVICE">
            <intent-filter><action android:name="android.telecom.ConnectionService" /></intent-filter>
        </service>
        <service android:name=".Fcm" android:exported="false">
            <intent-filter><action android:name="com.google.firebase.MESSAGING_EVENT" /></intent-filter>
        </service>
        <service android:name=".Unified" android:exported="false">
            <intent-filter><action android:name="org.unifiedpush.android.connector.PUSH_EVENT" /></intent-filter>
        </service>
    </application>
</manifest>
