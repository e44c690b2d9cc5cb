// Connects the Phone to the system, to the pushes and to the media.
import 'dart:io';

import 'package:connectivity_plus/connectivity_plus.dart';
import 'package:firebase_core/firebase_core.dart';
import 'package:firebase_messaging/firebase_messaging.dart';
import 'package:flutter/foundation.dart';
import 'package:flutter/material.dart';
import 'package:flutter_callkit_incoming/flutter_callkit_incoming.dart';
import 'package:livekit_client/livekit_client.dart' as lk;
import 'package:meridian_client/meridian_client.dart';

import 'background.dart';
import 'media.dart';
import 'phone.dart';
import 'rings.dart';
import 'screen.dart';

Future<void> main() async {
  WidgetsFlutterBinding.ensureInitialized();
  runApp(
    MaterialApp(
      home: Scaffold(body: SafeArea(child: callScreen())),
    ),
  );
  await lk.AudioManager.instance.setAudioSessionManagementMode(lk.AudioSessionManagementMode.externalCallSystem);
  AppLifecycleListener(
    onStateChange: (state) {
      phone.away = state != AppLifecycleState.resumed;
      followCall();
    },
  );
  Connectivity().onConnectivityChanged.listen((_) => phone.networkChanged());
  camera.addListener(followCall);
  phone.states.listen((_) {
    followCall();
    followRings();
  });
  FlutterCallkitIncoming.onEvent.listen(onCallEvent);
  (await FlutterCallkitIncoming.activeCalls()).forEach(takeOver);
  await phone.start();
  await (Platform.isIOS ? registerApns() : registerFcm());
}

Future<void> registerFcm() async {
  await Firebase.initializeApp();
  FirebaseMessaging.onBackgroundMessage(onPush);
  FirebaseMessaging.onMessage.listen(onPush);
  await FlutterCallkitIncoming.onBackgroundMessage(onBackgroundEvent);
  final messaging = FirebaseMessaging.instance;
  await messaging.requestPermission();
  if (!await FlutterCallkitIncoming.canUseFullScreenIntent())
    await FlutterCallkitIncoming.requestFullIntentPermission();
  messaging.onTokenRefresh.listen((token) => phone.registerPush(FcmAddress(token)));
  if (await messaging.getToken() case final token?) await phone.registerPush(FcmAddress(token));
}

Future<void> registerApns() async {
  final token = await FlutterCallkitIncoming.getDevicePushTokenVoIP() ?? '';
  if (token.isNotEmpty) return phone.registerPush(ApnsAddress(voipToken: token, sandbox: !kReleaseMode));
  await Future<void>.delayed(const Duration(seconds: 1)); // PushKit has not given one yet.
  return registerApns();
}
