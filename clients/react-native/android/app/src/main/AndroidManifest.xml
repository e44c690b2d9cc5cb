<?xml version="1.0" encoding="utf-8"?>
<!-- Merge this into the app's manifest. -->
<manifest xmlns:android="http://schemas.android.com/apk/res/android">
    <uses-permission android:name="android.permission.CAMERA" />
    <uses-permission android:name="android.permission.RECORD_AUDIO" />
    <uses-permission android:name="android.permission.FOREGROUND_SERVICE" />
    <uses-permission android:name="android.permission.FOREGROUND_SERVICE_PHONE_CALL" />
    <uses-permission android:name="android.permission.FOREGROUND_SERVICE_MICROPHONE" />

    <application>
        <service android:name="io.wazo.callkeep.VoiceConnectionService" android:label="Phone" android:exported="true"
            android:permission="android.permission.BIND_TELECOM_CONNECTION_SERVICE"
            android:foregroundServiceType="phoneCall|microphone">
            <intent-filter><action android:name="android.telecom.ConnectionService" /></intent-filter>
        </service>
    </application>
</manifest>
