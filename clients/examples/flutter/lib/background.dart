// FCM runs its handler in a background isolate, with its own copy of `phone`. Never start that copy: two running
// phones with one storage would both act as the same device. `api` and `hangUp` work without a start.
import 'dart:async';

import 'package:firebase_messaging/firebase_messaging.dart';
import 'package:flutter_callkit_incoming/entities/entities.dart';
import 'package:flutter_callkit_incoming/flutter_callkit_incoming.dart';
import 'package:meridian_client/meridian_client.dart';

import 'phone.dart';
import 'rings.dart';

@pragma('vm:entry-point')
Future<void> onPush(RemoteMessage message) async {
  final push = Push.tryParse(message.data);
  if (push == null || push.type != PushType.ring) return;
  await showRing(push.callId, push.callerName, push.video);
  unawaited(_watch(push));
}

/// Asks until the ring is over, because the push that says so may be late.
Future<void> _watch(Push push) async {
  while ((await shown(push.callId))?.isAccepted == false) {
    try {
      if ((await phone.api.call(push.callId)).invitationOf(push.user)?.state != InvitationState.ringing) break;
    } on ApiException catch (error) {
      if (error.code == ErrorCode.noCall) break;
    }
    await Future<void>.delayed(const Duration(seconds: 2));
  }
  if ((await shown(push.callId))?.isAccepted == false) await FlutterCallkitIncoming.endCall(push.callId);
}

@pragma('vm:entry-point')
Future<void> onBackgroundEvent(CallEvent event) async {
  if (event case CallEventActionCallDecline(:final callKitParams)) await phone.hangUp(id: callKitParams.id);
}
