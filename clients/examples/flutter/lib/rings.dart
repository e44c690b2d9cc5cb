// Reports calls to the system: to CallKit on iOS, and to ConnectionService on Android.
import 'package:flutter/foundation.dart';
import 'package:flutter_callkit_incoming/entities/entities.dart';
import 'package:flutter_callkit_incoming/flutter_callkit_incoming.dart';
import 'package:meridian_client/meridian_client.dart';

import 'media.dart';
import 'phone.dart';

CallKitParams describe(String id, String name, bool video) => CallKitParams(
  id: id,
  nameCaller: name,
  handle: name,
  type: video ? 1 : 0,
  duration: 50000, // longer than calls.ring_for, so that the mesh ends the ring
  ios: const IOSParams(configureAudioSession: false, supportsHolding: false),
);

Future<CallKitParams?> shown(String id) async =>
    (await FlutterCallkitIncoming.activeCalls()).where((c) => c.id.toLowerCase() == id).firstOrNull;

Future<void> showRing(String id, String name, bool video) async {
  if (await shown(id) == null) await FlutterCallkitIncoming.showCallkitIncoming(describe(id, name, video));
}

/// What the system knows of the current call.
class _SystemCall {
  _SystemCall(this.id, {required this.started, required this.connected});

  final String id;
  bool started, connected, muted = false;
}

_SystemCall? _system;
var _before = <String>{};
var _queue = Future<void>.value();

/// Calls that the app has ended. The plugin reports these like a hang-up by the user.
final _closed = <String>{};

/// Call it after each change of the phone's state.
void followRings() => _queue = _queue.then((_) => _report()).catchError((Object e) => debugPrint('$e'));

Future<void> _report() async {
  final PhoneState(:call, :waiting) = phone.state;
  final now = {?call?.record?.id, for (final ring in waiting) ring.id};
  _closed.removeAll(now);
  for (final id in _before.difference(now)) {
    await _close(id);
  }
  _before = now;
  for (final ring in [if (call is IncomingCall) call.record, ...waiting]) {
    await showRing(ring.id, ring.invitationOf(ring.from)?.name ?? ring.from, ring.video);
  }
  if (call is! ConnectedCall) {
    _system = null;
    return;
  }

  final record = call.record;
  if (_system?.id != record.id) {
    final known = await shown(record.id);
    _system = _SystemCall(record.id, started: known != null, connected: known?.isAccepted ?? false);
    if (known == null)
      await FlutterCallkitIncoming.startCall(describe(record.id, record.title ?? 'Call', record.video));
  }
  final system = _system!;
  if (!system.started) return;
  if (call is ActiveCall && !system.connected) {
    system.connected = true;
    await FlutterCallkitIncoming.setCallConnected(record.id);
  }
  if (system.muted != call.muted) await FlutterCallkitIncoming.muteCall(record.id, isMuted: system.muted = call.muted);
}

Future<void> _close(String id) async {
  _closed.add(id);
  if (await shown(id) case final call?) await FlutterCallkitIncoming.endCall(call.id);
}

/// Takes a call that the system shows. Its push may be late, and the user may have answered already.
Future<void> takeOver(CallKitParams call, {bool accepted = false}) async {
  final id = call.id.toLowerCase();
  try {
    if (accepted || call.isAccepted) {
      if (_system?.id != id) camera.value = true;
      return await phone.answer(id: id);
    }
    final push = Push.tryParse(call.extra);
    if (push == null || await phone.handlePush(push) != PushResult.over) return;
  } on ApiException {
    // The ring is over, or no node answers.
  }
  if (phone.state.call?.record?.id != id) await _close(id);
}

void onCallEvent(CallEvent? event) {
  switch (event) {
    case CallEventActionCallIncoming(:final callKitParams):
      takeOver(callKitParams);
    case CallEventActionCallAccept(:final callKitParams):
      takeOver(callKitParams, accepted: true);
    case CallEventActionCallStart():
      _system?.started = true;
      followRings();
    case CallEventActionCallDecline(:final callKitParams) || CallEventActionCallEnded(:final callKitParams):
      if (!_closed.contains(callKitParams.id.toLowerCase())) phone.hangUp(id: callKitParams.id);
    case CallEventActionCallToggleMute(:final isMuted) when isMuted != _system?.muted: // not the echo of muteCall
      _system?.muted = isMuted;
      phone.setMuted(isMuted);
      followRings(); // It resets the system's button if a host keeps the user muted.
    default:
  }
}
